package doctor

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"serf/agent/journal"
	"serf/transport"
)

// hostChecks are the checks of this host, in the order of the output.
var hostChecks = []func(*run){
	(*run).checkConfig,
	(*run).checkFiles,
	(*run).checkPorts,
	(*run).checkAddress,
	(*run).checkBridge,
	(*run).checkName,
	(*run).checkSeeds,
	(*run).checkBuffer,
	(*run).checkDescriptors,
	(*run).checkMTU,
	(*run).checkNeighbours,
	(*run).checkConntrack,
	(*run).checkCPU,
	(*run).checkClock,
}

func (r *run) checkConfig() {
	if r.Validate == nil {
		return
	}
	problems := slices.DeleteFunc(r.Validate(), func(c Check) bool {
		return strings.Contains(c.Text, transport.ErrNoAdvertise.Error()) // see checkAddress
	})
	for _, c := range problems {
		r.report(c)
	}
	if len(problems) == 0 {
		r.ok("config", "no problems found")
	}
}

// freeBytesMin is the minimum free space for the files of an agent. The snapshot of a large cluster
// has some megabytes, and both the old and the new file exist while it is rewritten.
const freeBytesMin = 16 << 20

func (r *run) checkFiles() {
	checked, allOK := 0, true
	for _, f := range r.Files {
		dir := filepath.Dir(f.Path)
		free, ok := freeBytes(dir)
		if !ok {
			continue // a missing directory is reported by checkConfig
		}
		checked++
		if free < freeBytesMin {
			allOK = false
			r.fail("files", withArgument("free some space: df", dir, "DIRECTORY"),
				"the disk of %s (%s) has only %s free", f.Path, f.Key, formatBytes(free))
		}
	}
	if checked > 0 && allOK {
		r.ok("files", "enough disk space for %d files", checked)
	}
}

func formatBytes(n uint64) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d KiB", n>>10)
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
	case errors.Is(err, syscall.EADDRINUSE):
		text := l.String() + " is in use"
		remedy := "stop the other program"
		if owner := portOwner(l.network, number); owner != "" {
			text += " by " + owner
			remedy = "stop " + owner
		}
		r.fail("ports", fmt.Sprintf("%s, or set %s=%s", remedy, l.other, net.JoinHostPort(host, strconv.Itoa(number+1))), "%s", text)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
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

// usableAddr returns the best address of this host for other members, or a placeholder.
func (r *run) usableAddr() string {
	addr, err := transport.AdvertiseAddr(netip.AddrPortFrom(netip.IPv4Unspecified(), r.Bind.Port()))
	if err != nil {
		return "ADDRESS"
	}
	return addr.String()
}

func (r *run) checkAddress() {
	if r.Running {
		return
	}
	addr := r.advertised()
	ip := addr.Addr()
	iface := interfaceOf(ip)
	switch {
	case !ip.IsValid():
		r.badAddress = true
		r.fail("address", "connect the host to the network, or set -bind=ADDRESS", "this host has no address that other members can reach")
	case ip.IsLoopback() && r.expectsOthers(), ip.IsLinkLocalUnicast(), ip.IsUnspecified():
		text := fmt.Sprintf("this agent announces the address %s, which other hosts cannot reach", ip)
		if ip == netip.AddrFrom4([4]byte{127, 0, 1, 1}) {
			text += "; /etc/hosts probably maps the name of this host to it"
		}
		flag := "-advertise"
		if r.Bind.Addr() == ip {
			flag = "-bind"
		}
		r.badAddress = true
		r.fail("address", fmt.Sprintf("set %s=%s and restart the agent", flag, r.usableAddr()), "%s", text)
	case iface != nil && iface.Flags&net.FlagRunning == 0:
		r.badAddress = true
		r.fail("address", fmt.Sprintf("ip link set %s up, or check its cable", iface.Name), "%s, which has the address %s, is not connected", iface.Name, ip)
	case r.Agent != nil && !r.Advertise.IsValid() && !ip.IsLoopback() && iface == nil:
		r.badAddress = true
		r.fail("address", fmt.Sprintf("restore the address, or restart the agent with -bind=%s", r.usableAddr()),
			"this host no longer has the address %s, which this agent announces", ip)
	default:
		r.ok("address", "other members reach this agent at %v", addr)
	}
}

// expectsOthers reports whether there are members or join addresses on other hosts.
func (r *run) expectsOthers() bool {
	if r.Agent != nil {
		for _, m := range r.Agent.Members() {
			if !m.Addr.Addr().IsLoopback() {
				return true
			}
		}
	}
	return slices.ContainsFunc(r.Seeds, func(seed string) bool {
		if strings.HasPrefix(seed, "file:") {
			return r.listsOtherHosts(seed)
		}
		host := seed[strings.LastIndexByte(seed, '/')+1:]
		return !strings.HasPrefix(host, "127.") && !strings.HasPrefix(host, "[::1]") && !strings.HasPrefix(host, "localhost")
	})
}

// interfaceOf returns the network interface with an address, or nil.
func interfaceOf(ip netip.Addr) *net.Interface {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil
	}
	for i := range interfaces {
		addrs, _ := interfaces[i].Addrs()
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Unmap().WithZone("") == ip.Unmap().WithZone("") {
				return &interfaces[i]
			}
		}
	}
	return nil
}

// bridges matches interfaces that connect containers or virtual machines on this host.
var bridges = regexp.MustCompile(`^(docker0|br-[0-9a-f]{12}|cni0|cbr0|podman\d+|virbr\d+|lxcbr\d+|lxdbr\d+)$`)

func (r *run) checkBridge() {
	if r.Running {
		return
	}
	ip := r.advertised().Addr()
	iface := interfaceOf(ip)
	if iface == nil || !bridges.MatchString(iface.Name) {
		return
	}
	r.badAddress = true
	r.fail("bridge", "set -bind to the address of another interface: ip address",
		"this agent announces %s, the address of %s, which other hosts cannot reach: it connects only containers on this host",
		ip, iface.Name)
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
		r.warn("name", remedy, "the name %s is not a valid host name, so that DNS clients cannot look it up", journal.QuoteUnprintable(name))
	default:
		r.ok("name", "%s", journal.QuoteUnprintable(name))
	}
}

func (r *run) keepsSnapshot() bool {
	return slices.ContainsFunc(r.Files, func(f File) bool { return f.Key == "snapshot_path" })
}
