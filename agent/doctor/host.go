package doctor

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"serf/internal/sockerr"
	"serf/transport"
)

// hostChecks are the checks of this host, in the order of the output.
var hostChecks = []func(*run){
	(*run).checkConfig,
	(*run).checkFiles,
	(*run).checkPorts,
	(*run).checkName,
	(*run).checkBuffer,
	(*run).checkDescriptors,
	(*run).checkMTU,
	(*run).checkNeighbours,
	(*run).checkConntrack,
	(*run).checkCPU,
	(*run).checkClock,
	(*run).checkKeyUsage,
	(*run).checkEvents,
}

func (r *run) checkConfig() {
	if r.Validate == nil {
		return
	}
	problems := slices.DeleteFunc(r.Validate(), func(c Check) bool {
		return strings.Contains(c.Text, transport.ErrNoAdvertise.Error()) // see conclusion.address
	})
	for _, c := range problems {
		r.report(c)
	}
	if !slices.ContainsFunc(problems, func(c Check) bool { return c.ID == "config" }) {
		r.ok("config", "no problems found")
	}
}

// listener is an address that the agent listens on.
type listener struct {
	network string // udp or tcp
	addr    string // host:port
	other   string // flag with a free address
}

func (r *run) listeners() []listener {
	gossip := r.Bind.String()
	list := []listener{{"udp", gossip, "-bind"}, {"tcp", gossip, "-bind"}}
	for _, l := range []listener{
		{"tcp", r.RPCAddr, "-rpc-addr"}, {"tcp", r.HTTPAddr, "-http-addr"}, {"udp", r.DNSAddr, "-dns-addr"},
	} {
		if l.addr != "" && !strings.HasPrefix(l.addr, "unix:") {
			list = append(list, l)
		}
	}
	return list
}

// String returns the port with its protocol for gossip, and the whole address otherwise.
func (l listener) String() string {
	if l.other == "-bind" {
		_, port, _ := net.SplitHostPort(l.addr)
		return port + "/" + strings.ToUpper(l.network)
	}
	return l.addr
}

func (r *run) checkPorts() {
	if r.Running {
		return
	}
	list := r.listeners()
	names := make([]string, len(list))
	for i, l := range list {
		names[i] = l.String()
	}
	if r.Agent != nil {
		r.ok("ports", "this agent uses %s", enumerate(names))
		return
	}
	allOK := true
	for i, l := range list {
		err := l.try()
		if err == nil || i > 0 && l.other == list[i-1].other && list[i-1].try() != nil {
			continue // both ports of gossip are reported together
		}
		allOK = false
		r.reportPort(l, err)
	}
	if allOK {
		r.ok("ports", "%s are free", enumerate(names))
	}
}

// try binds the address and releases it immediately.
func (l listener) try() error {
	if l.network == "udp" {
		conn, err := net.ListenPacket(l.network, l.addr)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	ln, err := net.Listen(l.network, l.addr)
	if err == nil {
		_ = ln.Close()
	}
	return err
}

// reportPort reports that an address cannot be bound.
func (r *run) reportPort(l listener, err error) {
	host, port, _ := net.SplitHostPort(l.addr)
	number, _ := strconv.Atoi(port)
	switch {
	case sockerr.InUse(err):
		text := l.String() + " is in use"
		remedy := "stop the other program"
		if owner := portOwner(l.network, number); owner != "" {
			text += " by " + owner
			remedy = "stop " + owner
		}
		r.fail("ports", fmt.Sprintf("%s, or set %s=%s", remedy, l.other, net.JoinHostPort(host, strconv.Itoa(number+1))), "%s", text)
	case sockerr.NotLocal(err):
		r.fail("address", fmt.Sprintf("set %s to an address of this host: ip address", l.other),
			"no interface of this host has the address %s", host)
	default:
		r.fail("ports", "see the reason", "%s cannot be used: %v", l, err)
	}
}

// enumerate returns "a, b and c".
func enumerate(list []string) string {
	if len(list) < 2 {
		return strings.Join(list, "")
	}
	return strings.Join(list[:len(list)-1], ", ") + " and " + list[len(list)-1]
}

// advertised returns the address that other members use to reach this agent. It is not valid if the
// host has none.
func (r *run) advertised() netip.AddrPort {
	switch {
	case r.Agent != nil:
		return r.Agent.View().Local.Addr
	case r.Advertise.IsValid():
		return r.Advertise
	}
	addr, _ := transport.AdvertiseAddr(r.Bind)
	return addr
}

// hostLinks returns the network interfaces of this host by their addresses.
func hostLinks() map[netip.Addr]link {
	links := make(map[netip.Addr]link)
	interfaces, _ := net.Interfaces() // without them, no address is judged by its interface
	for _, i := range interfaces {
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				links[p.Addr().Unmap()] = link{name: i.Name, up: i.Flags&net.FlagRunning != 0, mtu: i.MTU, hardware: i.HardwareAddr.String()}
			}
		}
	}
	return links
}

// containerID matches the host names that container engines choose.
var containerID = regexp.MustCompile(`^[0-9a-f]{12}$`)

// hostName matches names that DNS clients accept.
var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`)

func (r *run) checkName() {
	if r.Running {
		return
	}
	name := r.Node
	unique := "node-" + strings.NewReplacer(".", "-", ":", "-").Replace(r.advertised().Addr().String())
	remedy := fmt.Sprintf("set -node=%s, or another unique name", unique)
	switch {
	case name == "", name == "localhost", strings.HasPrefix(name, "localhost."):
		r.warn("name", remedy, "the name of this member is %q, which other hosts also use", name)
	case containerID.MatchString(name) && r.keepsSnapshot():
		r.warn("name", "set -node to a name that stays the same, for example "+unique,
			"the name %s is the ID of a container: each new container becomes a new member, and the old one fails", name)
	case r.DNSAddr != "" && !hostName.MatchString(name):
		r.warn("name", remedy, "the name %s is not a valid host name, so that DNS clients cannot look it up", quote(name))
	case r.Agent == nil:
		r.ok("name", "%s is valid; whether another agent has this name was not tested", quote(name))
	default:
		r.ok("name", "%s", quote(name))
	}
}

func (r *run) keepsSnapshot() bool {
	return slices.ContainsFunc(r.Files, func(f File) bool { return f.Key == snapshotKey })
}
