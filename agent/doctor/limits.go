package doctor

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/agent/shared/hostaddr"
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

// countsDrops reports whether the system counts the packets that a full receive buffer drops.
var countsDrops = runtime.GOOS == "linux"

// checkBuffer warns if packets were dropped and a larger receive buffer may help.
func (r *run) checkBuffer() {
	if !countsDrops {
		r.skip("buffer", "this system does not report whether packets were dropped")
		return
	}
	m, err := r.Agent.Metrics(r.ctx)
	if err != nil {
		r.skip("buffer", "the agent is not responding: %v", err)
		return
	}
	const remedy = floodRemedy + "; restarting the agent resets the count" + restartsHere
	switch buffer, dropped := m.Transport.ReceiveBufferBytes, m.Transport.PacketsDropped; {
	case dropped == 0:
		r.ok("buffer", "no packets were dropped")
	case buffer >= transport.ReceiveBufferBytes:
		r.add(Warn, "buffer", remedy, "%d packets were dropped because the agent did not read them in time", dropped)
	default:
		r.add(Warn, "buffer", remedy, "%d packets were dropped because the receive buffer of %d KiB was full", dropped, buffer>>10)
	}
}

const (
	// descriptorsMin is the limit of open files that is enough for all connections of an agent.
	descriptorsMin = 1024
	// fullPercent is how much of a table of the system may be in use.
	fullPercent = 80
)

func (r *run) checkDescriptors() {
	const remedy = "set LimitNOFILE=16384 in the service, or ulimit -n 16384, and restart the agent" + restartsHere
	switch used, limit, ok := descriptors(); {
	case !ok, r.Running: // the limit is that of another process
	case limit < descriptorsMin:
		r.add(Warn, "descriptors", remedy, "the agent can open only %d files and connections", limit)
	case r.Agent != nil && used*100 > limit*fullPercent:
		r.add(Warn, "descriptors", remedy, "the agent has %d of %d files and connections open", used, limit)
	default:
		r.ok("descriptors", "the agent can open up to %d files and connections", limit)
	}
}

// packetBytesDefault is the default of packet_size_limit.
const packetBytesDefault = 1400

// checkMTU warns if the longest packets do not fit into the network of the advertised address. The
// tests between members show whether they arrive nevertheless, so it runs only without these.
func (r *run) checkMTU() {
	ip := r.knownIP()
	addrs, _ := hostaddr.Read() // conclusion.address reports the error
	l, ok := hostLinks(addrs)[ip]
	isFullTest := r.Agent != nil && !r.options.Quick
	if !ok || r.Running || isFullTest {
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
		r.ok("interface-mtu", "the largest packets fit within the MTU of %s (%d)", l.name, l.mtu)
		return
	}
	remedy := fmt.Sprintf("if serf doctor without -quick reports mtu, set -packet-size-limit=%d on all agents", max(l.mtu-headers, packetLimitMin))
	r.add(Warn, "interface-mtu", remedy, "the MTU of %s is %d: packets of up to %d bytes are fragmented, and many firewalls drop fragments", l.name,
		l.mtu, limit+headers)
}

// checkTables compares tables of the kernel with their limits. When one is full, the kernel drops
// packets to new neighbours, or those of new connections. Namespaces of containers lack some files.
func (r *run) checkTables() {
	check := func(id, table, setting string, n uint64) {
		switch limit, ok := readNumber("/sys/" + strings.ReplaceAll(setting, ".", "/")); {
		case !ok:
			// The limit is not known, so there is nothing to compare.
		case n*100 > limit*fullPercent:
			r.add(Fail, id, "the limit is set by the sysctl "+setting+"; "+seeResources, "the %s is using %d of %d entries", table, n, limit)
		default:
			r.ok(id, "the %s is using %d of %d entries", table, n, limit)
		}
	}
	if table, err := os.ReadFile(procDir + "/net/arp"); err == nil {
		check("neighbours", "ARP table", "net.ipv4.neigh.default.gc_thresh3", uint64(max(bytes.Count(table, []byte("\n"))-1, 0)))
	}
	if n, ok := readNumber("/sys/net/netfilter/nf_conntrack_count"); ok {
		check("conntrack", "connection tracking table", "net.netfilter.nf_conntrack_max", n)
	}
}

// reversePathDrops returns how many packets rp_filter has dropped on this host.
func reversePathDrops() (n uint64) {
	text, _ := os.ReadFile(procDir + "/net/netstat")
	lines := append(strings.Split(string(text), "\n"), "") // names, then their values
	names, values := strings.Fields(lines[0]), strings.Fields(lines[1])
	if i := slices.Index(names, "IPReversePathFilter"); i >= 0 && i < len(values) {
		n, _ = strconv.ParseUint(values[i], 10, 64)
	}
	return n
}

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
	stat := cpuStat()
	switch periods, throttled := stat["nr_periods"], stat["nr_throttled"]; {
	case periods < periodsMin: // there is no limit
	case throttled*100 > periods*throttledPercentMax:
		r.add(Warn, "cpu", seeResources, "the CPU limit throttled this agent in %d of %d periods, so it acks pings too late", throttled, periods)
	default:
		r.ok("cpu", "the CPU limit rarely throttles this agent")
	}
}

// cpuGroup matches the controllers and the path of a control group that can limit the CPU.
var cpuGroup = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^\d+:(|(?:\w+,)*cpu(?:,\w+)*):(.*)$`)
})

// cpuStat returns the counters of the control group of this process that limits the CPU.
func cpuStat() map[string]uint64 {
	groups, _ := os.ReadFile(procDir + "/self/cgroup")
	stat := make(map[string]uint64)
	for _, group := range cpuGroup().FindAllStringSubmatch(string(groups), -1) {
		text, _ := os.ReadFile(filepath.Join(cgroupDir, group[1], group[2], "cpu.stat"))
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
	switch synchronised, ok := clockSynchronised(); {
	case !ok:
		r.skip("clock", "this system does not report whether its clock is synchronised")
	case !synchronised:
		r.add(Warn, "clock", seeClock,
			"this host's clock is not synchronised: old events may be replayed when the agent starts, certificates may be rejected, and log times may be wrong")
	default:
		r.ok("clock", "synchronised")
	}
}

// freeBytesMin is the minimum free space for the files of an agent. The snapshot of a large cluster
// has some megabytes, and both the old and the new file exist while it is rewritten.
const freeBytesMin = 16 << 20

// disk is the state of a file system.
type disk struct {
	freeBytes uint64
	noInodes  bool
}

func (r *run) checkFiles() {
	checked, allOK := 0, true
	for _, f := range r.Files {
		var c Check
		if d, ok := diskOf(filepath.Dir(f.Path)); ok { // checkConfig reports a missing directory
			checked++
			c = diskProblem(f, d)
		}
		if c.Text == "" && r.Agent != nil && f.Key == snapshotKey {
			c = r.snapshotProblem(f.Path)
		}
		if c.Text != "" {
			c.ID, allOK = "files", false
			r.report(c)
		}
	}
	if checked > 0 && allOK {
		r.ok("files", "enough disk space and inodes for %s", count(checked, "file"))
	}
}

// diskProblem returns why a file does not fit on its disk, or the zero Check.
func diskProblem(f File, d disk) Check {
	dir, name := journal.ShellWord(filepath.Dir(f.Path)), fmt.Sprintf("%s (%s)", f.Path, f.Key)
	switch {
	case d.freeBytes < freeBytesMin:
		return Check{Result: Fail, Text: fmt.Sprintf("the disk holding %s has only %d KiB free", name, d.freeBytes>>10),
			Remedy: "free some space: df " + dir}
	case d.noInodes:
		return Check{Result: Fail, Text: fmt.Sprintf("the disk holding %s has no free inodes, so the file cannot be replaced", name),
			Remedy: "find the files that are using them up: df -i " + dir}
	}
	return Check{}
}

const snapshotKey = "snapshot_path"

func (r *run) snapshotProblem(path string) Check {
	const own = "give each agent its own -snapshot, and restart them" + restartsHere
	facts := r.access.Facts()
	if facts.SnapshotErr != nil {
		return Check{Result: Fail, Text: fmt.Sprintf("the snapshot cannot be written: %v", facts.SnapshotErr),
			Remedy: "fix that error: the agent's user must be able to write to the file and its directory"}
	}
	if target, err := file.Target(path); err == nil {
		if writer := otherWriter(target); writer.pid != "" {
			return Check{Result: Fail, Text: fmt.Sprintf("%v is also writing to the snapshot %s", writer, path), Remedy: own}
		}
	}
	if r.isRecent(facts.SnapshotReplacedAt, recentlyMax) {
		return Check{Result: Warn, Text: fmt.Sprintf("another process changed or removed the snapshot %s in the last minute", path),
			Remedy: "if that is an agent, " + own}
	}
	return Check{}
}
