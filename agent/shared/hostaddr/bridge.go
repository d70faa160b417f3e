package hostaddr

import (
	"regexp"
	"slices"
	"sync"
)

var guestBridges = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(docker0|br-[0-9a-f]{12}|cni0|cbr0|podman\d+|virbr\d+|lxcbr\d+|lxdbr\d+)$`)
})

// IsGuestBridge reports whether name is a usual name of an interface that connects containers or
// virtual machines on this host. A whole cluster can live on such a bridge, so a start must not
// avoid it.
func IsGuestBridge(name string) bool { return guestBridges().MatchString(name) }

// IsOnGuestBridge reports whether a belongs to a bridge for containers or virtual machines, judging
// by the name of its interface or by HasOnlyGuests.
func (a Addr) IsOnGuestBridge() bool { return a.HasOnlyGuests || IsGuestBridge(a.Interface.Name) }

// WithGuestBridges returns a copy of l in which HasOnlyGuests is set. An operator can give a bridge
// any name, so it asks the kernel for the ports of all bridges. Only Linux reveals them.
func (l List) WithGuestBridges() List {
	marked, bridges := slices.Clone(l), guestOnlyBridges()
	for i, a := range marked {
		marked[i].HasOnlyGuests = bridges[a.Interface.Index]
	}
	return marked
}
