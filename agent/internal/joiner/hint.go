package joiner

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"

	"serf/agent/internal/diag"
	"serf/agent/internal/logtext"
	"serf/agent/internal/netaddr"
	"serf/agent/internal/nss"
	"serf/membership"
	"serf/swim"
	"serf/transport/envelope"
	"serf/transport/sockerr"
)

// joinFailure returns the error for an address that did not respond to a request with label. local
// is the address of this agent.
func joinFailure(f membership.JoinFailure, label string, local netip.Addr) error {
	hint := joinHint(f, label)
	if errors.Is(f.Err, io.EOF) || sockerr.Reset(f.Err) {
		// Hundreds of agents behind one address join a seed at the same moment. The seed closes the
		// streams above its limit, just like another program would.
		hint += " (or the peer has reached its stream limit; try again)"
		// Behind NAT, a request to a public address also comes from one.
		if netaddr.IsPublic(local) || netaddr.IsPublic(f.Target.Addr.Addr()) {
			hint = " (an agent without an encryption key ignores public addresses; " +
				"set a key on all agents, or join their private addresses)" + strings.Replace(hint, "(", "(or ", 1)
		}
	}
	return fmt.Errorf("failed to join %s: %w%s", f.Target.Addr, logtext.Reason(f.Err), hint)
}

// outageHint returns a further cause for a name that was not found, or "".
func outageHint(err error) string {
	if errors.Is(err, nss.ErrUncertain) {
		return " (or a name server is not responding; check /etc/resolv.conf)"
	}
	return ""
}

// joinHint returns a probable cause in parentheses, or "".
func joinHint(f membership.JoinFailure, label string) string {
	var op *net.OpError
	switch {
	case errors.As(f.Err, &op) && op.Op == "dial", errors.Is(f.Err, ErrNoState):
		return ""
	case errors.Is(f.Err, envelope.ErrNoKey) && label != "": // Debian's serf replies like this
		return fmt.Sprintf(" (this agent sends %s; the peer may not have a label, or may use a different key)", logtext.Label(label))
	case errors.Is(f.Err, envelope.ErrNoKey):
		return " (key mismatch?)"
	case errors.Is(f.Err, os.ErrDeadlineExceeded):
		return " (connected, but no response: the agent may be hung, or large packets may be getting dropped; check the MTU)"
	case errors.Is(f.Err, swim.ErrIncompatible):
		return " (the peer gossips, but does not speak versions 2 to 5 of the Serf protocol; it may be using memberlist without Serf)"
	case errors.Is(f.Err, swim.ErrRemote) && strings.Contains(f.Err.Error(), diag.LabelRejected):
		return fmt.Sprintf(" (this agent sends %s; compare cluster_label and cluster_label_mode)", logtext.Label(label))
	case !diag.IsOtherProtocol(f.Err):
		return ""
	case label != "":
		return fmt.Sprintf(" (this agent sends %s; the peer may not have a label, or this may not be a gossip port)", logtext.Label(label))
	case f.Target.Addr.Port() != DefaultPort:
		return " (not a gossip port? The default is 7946; 7373 is for RPC) (or the peer requires a cluster label)"
	}
	return " (another program is listening there, or the peer requires a cluster label)"
}
