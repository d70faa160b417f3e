package doctor

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"serf/agent/journal"
	"serf/transport"
)

// procDir contains the state of Linux. Files can be missing on other systems, and for features that
// are not in use.
var procDir = "/proc"

// readNumber reads a file of procDir that contains a number.
func readNumber(path string) (n uint64, ok bool) {
	text, err := os.ReadFile(procDir + path)
	if err != nil {
		return 0, false
	}
	n, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}

// checkBuffer warns if packets were dropped and a larger receive buffer may help.
func (r *run) checkBuffer() {
	if r.Agent == nil {
		return
	}
	m, err := r.Agent.Metrics(r.ctx)
	if err != nil {
		r.skip("buffer", "the agent does not respond: %v", err)
		return
	}
	buffer, dropped := m.Transport.ReceiveBufferBytes, m.Transport.PacketsDropped
	switch {
	case dropped == 0:
		r.ok("buffer", "no packets were dropped")
	case buffer >= transport.ReceiveBufferBytes:
		r.warn("buffer", "give this host more CPU, or stop what floods the agent; a restart of the agent resets the count",
			"%d packets were dropped because the agent did not read them in time", dropped)
	default:
		r.warn("buffer", "sysctl net.core.rmem_max=4194304, then restart the agent",
			"%d packets were dropped because the receive buffer of %d KiB was full", dropped, buffer>>10)
	}
}

const (
	// descriptorsMin is the limit of open files that is enough for all connections of an agent.
	descriptorsMin = 1024
	// fullPercent is how much of a table of the system may be in use.
	fullPercent = 80
)

func (r *run) checkDescriptors() {
	used, limit, ok := descriptors()
	const remedy = "set LimitNOFILE=16384 in the service, or ulimit -n 16384, and restart the agent"
	switch {
	case !ok:
	case limit < descriptorsMin:
		r.warn("descriptors", remedy, "the agent may open only %d files and connections", limit)
	case r.Agent != nil && used*100 > limit*fullPercent:
		r.warn("descriptors", remedy, "the agent has %d of %d files and connections open", used, limit)
	default:
		r.ok("descriptors", "the agent may open %d files and connections", limit)
	}
}

// packetBytesDefault is the default of packet_size_limit.
const packetBytesDefault = 1400

// checkMTU warns if the longest packets do not fit into the network of the advertised address. The
// tests between members show whether they arrive nevertheless, so it runs only without these.
func (r *run) checkMTU() {
	ip := r.advertised().Addr()
	l, ok := hostLinks()[ip]
	if !ok || r.Running || r.Agent != nil && !r.options.Quick {
		return
	}
	limit, headers := cmp.Or(r.PacketSizeLimit, packetBytesDefault), 28
	if r.Agent != nil {
		limit = r.access.Facts().PacketBytes
	}
	if ip.Is6() {
		headers = 48
	}
	if l.mtu >= limit+headers {
		r.ok("interface-mtu", "the longest packets fit into the MTU of %s, %d", l.name, l.mtu)
		return
	}
	remedy := fmt.Sprintf("set -packet-size-limit=%d (packet_size_limit) on all agents and restart them", l.mtu-headers)
	if l.mtu-headers < packetLimitMin {
		remedy = fmt.Sprintf("ip link set %s mtu %d, if the network below permits it", journal.ShellWord(l.name), limit+headers)
	}
	r.warn("interface-mtu", remedy, "the MTU of %s is %d: packets of up to %d bytes are split, and many firewalls drop the parts", l.name,
		l.mtu, limit+headers)
}

// checkNeighbours compares the size of the neighbour table (ARP and NDP) with its limit. When it is
// full, packets to other hosts of the network cannot be sent.
func (r *run) checkNeighbours() {
	limit, ok := readNumber("/sys/net/ipv4/neigh/default/gc_thresh3")
	table, err := os.ReadFile(procDir + "/net/arp")
	if !ok || err != nil {
		return // namespaces of containers do not have the setting
	}
	n := uint64(max(bytes.Count(table, []byte("\n"))-1, 0)) // without the header line
	if n*100 > limit*fullPercent {
		r.fail("neighbours", "sysctl net.ipv4.neigh.default.gc_thresh3="+double(limit)+" net.ipv4.neigh.default.gc_thresh2="+strconv.FormatUint(limit, 10),
			"the ARP table has %d of at most %d entries", n, limit)
		return
	}
	r.ok("neighbours", "the ARP table has %d of at most %d entries", n, limit)
}

// checkConntrack compares the number of tracked connections with its limit. When it is reached, the
// system drops packets of new ones.
func (r *run) checkConntrack() {
	limit, hasLimit := readNumber("/sys/net/netfilter/nf_conntrack_max")
	n, ok := readNumber("/sys/net/netfilter/nf_conntrack_count")
	if !hasLimit || !ok {
		return // this host does not track connections
	}
	if n*100 > limit*fullPercent {
		r.fail("conntrack", "sysctl net.netfilter.nf_conntrack_max="+double(limit),
			"this host tracks %d connections, and drops packets of new ones above %d", n, limit)
		return
	}
	r.ok("conntrack", "this host tracks %d connections of at most %d", n, limit)
}

func double(n uint64) string { return strconv.FormatUint(2*n, 10) }

// cgroupDir contains the control groups of Linux.
var cgroupDir = "/sys/fs/cgroup"

const (
	// periodsMin is the number of periods of a CPU limit that are needed to judge it. A period
	// usually has 100 ms, and only those count in which the agent ran.
	periodsMin = 100
	// throttledPercentMax is the share of periods in which the agent may be stopped.
	throttledPercentMax = 10
)

// checkCPU warns if a CPU limit often stops the agent, so that it acks pings too late.
func (r *run) checkCPU() {
	if r.Agent == nil {
		return
	}
	stat := cpuStat()
	periods, throttled := stat["nr_periods"], stat["nr_throttled"]
	switch {
	case periods < periodsMin: // there is no limit
	case throttled*100 > periods*throttledPercentMax:
		r.warn("cpu", "raise or remove the CPU limit of the agent: CPUQuota= of its service, or resources.limits.cpu of its pod",
			"the CPU limit has stopped this agent in %d of %d periods, so that it acks pings too late", throttled, periods)
	default:
		r.ok("cpu", "the CPU limit rarely stops this agent")
	}
}

// cpuStat returns the counters of the control group of this process that limits the CPU.
func cpuStat() map[string]uint64 {
	groups, _ := os.ReadFile(procDir + "/self/cgroup")
	stat := make(map[string]uint64)
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(fields) < 3 {
			continue
		}
		controllers := strings.Split(fields[1], ",")
		if fields[1] != "" && !slices.Contains(controllers, "cpu") {
			continue
		}
		text, _ := os.ReadFile(filepath.Join(cgroupDir, fields[1], fields[2], "cpu.stat"))
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			if n, err := strconv.ParseUint(value, 10, 64); err == nil {
				stat[name] = n
			}
		}
	}
	return stat
}

func (r *run) checkClock() {
	if !r.NeedsClock {
		return
	}
	synchronised, ok := clockSynchronised()
	switch {
	case !ok:
		r.skip("clock", "this system does not report whether its clock is synchronised")
	case !synchronised:
		r.warn("clock", "timedatectl set-ntp true",
			"the clock of this host is not synchronised: certificates may be rejected, and log times may be wrong")
	default:
		r.ok("clock", "synchronised")
	}
}
