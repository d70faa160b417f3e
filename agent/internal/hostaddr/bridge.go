package hostaddr

import (
	"regexp"
	"sync"
)

var guestBridges = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(docker0|br-[0-9a-f]{12}|cni0|cbr0|podman\d+|virbr\d+|lxcbr\d+|lxdbr\d+)$`)
})

// IsGuestBridge reports whether name is a usual name of an interface that connects containers or
// virtual machines on this host. A whole cluster can live on such a bridge, so a start must not
// avoid it.
func IsGuestBridge(name string) bool { return guestBridges().MatchString(name) }
