package discover

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// answerSeconds is how long a response may be cached, as in HashiCorp Serf.
	answerSeconds = 120
	// srvPriority and srvWeight are constants, as in HashiCorp Serf: all agents are equal.
	srvPriority = 10
	srvWeight   = 1

	// servicesName is queried to list all services. RFC 6763 §9.
	servicesName = "_services._dns-sd._udp.local."
)

// service is what an agent announces.
type service struct {
	name     dnsmessage.Name // _serf_CLUSTER._tcp.local.
	instance dnsmessage.Name // NODE._serf_CLUSTER._tcp.local.
	host     dnsmessage.Name // of this machine, the target of the SRV record
	text     string
	addr     netip.AddrPort // gossip address that the agent advertises, see Discovery.announced
}

// newService fails if a name is not valid in DNS.
func newService(cluster, node, host string) (service, error) {
	s := service{text: fmt.Sprintf("Serf '%s' cluster", cluster)}
	name := "_serf_" + cluster + "._tcp.local."
	var err error
	if s.name, err = newName(name); err != nil {
		return s, fmt.Errorf("cluster name %q is not a valid DNS name (%w); see -discover", cluster, err)
	}
	if s.instance, err = newName(node + "." + name); err != nil {
		return s, fmt.Errorf("node name %q is not a valid DNS name (%w); see -node", node, err)
	}
	if s.host, err = newName(cmp.Or(strings.TrimSuffix(host, "."), "localhost") + "."); err != nil {
		return s, fmt.Errorf("host name %q is not a valid DNS name (%w)", host, err)
	}
	if len(s.text) > 255 {
		return s, fmt.Errorf("cluster name is too long (%d bytes); see -discover", len(cluster))
	}
	return s, nil
}

// newName fails if text is not a valid DNS name, with labels of 1 to 63 bytes and 255 bytes in
// total.
func newName(text string) (dnsmessage.Name, error) {
	name, err := dnsmessage.NewName(text)
	if err != nil {
		return name, fmt.Errorf("too long (%d bytes)", len(text))
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(text, "."), ".") {
		if label == "" || len(label) > 63 {
			return name, fmt.Errorf("each label must be 1 to 63 bytes long, not %d", len(label))
		}
	}
	return name, nil
}

// owns reports whether instance belongs to the service.
func (s *service) owns(instance string) bool {
	node, ok := strings.CutSuffix(instance, "."+s.name.String())
	return ok && node != ""
}
