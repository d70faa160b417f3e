//go:build real

package sidebyside

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"serf/sim/real/process"
)

const (
	// agentMiB estimates the memory for one of a thousand agents, with its log and its threads. It
	// is less than the resident memory, because all agents share the pages of the program file.
	agentMiB = 12
	// reserveMiB is the memory that is left to other programs.
	reserveMiB = 512
	// agentFiles is the number of file descriptors that the test holds for each agent: a pipe and
	// up to two handles of the process.
	agentFiles   = 3
	reserveFiles = 64
)

// resources holds what the machine has available.
type resources struct {
	memoryMiB int
	files     int // limit of this process
}

func readResources() (r resources, err error) {
	limits, err := os.ReadFile("/proc/self/limits")
	if err != nil {
		return r, err
	}
	if r.files, err = process.ProcField(string(limits), "Max open files"); err != nil {
		return r, err
	}
	r.memoryMiB, err = availableMiB(os.DirFS("/"))
	return r, err
}

// check returns an error if the resources are not enough for the agents.
func (r resources) check(agents int) error {
	if need := agents*agentMiB + reserveMiB; r.memoryMiB < need {
		return fmt.Errorf("%d agents need %d MiB of memory, but %d MiB are available; choose fewer agents with -alone", agents, need, r.memoryMiB)
	}
	if need := agents*agentFiles + reserveFiles; r.files < need {
		return fmt.Errorf("%d agents need %d open files, but the limit is %d; raise it with ulimit -n, or choose fewer agents with -alone", agents, need, r.files)
	}
	return nil
}

// memoryControllers describes versions 1 and 2 of control groups: the name in /proc/self/cgroup,
// the mount point, the file with the limit, and the field of memory.stat with the memory in use.
var memoryControllers = []struct{ name, mount, limit, used string }{
	{":memory:", "sys/fs/cgroup/memory", "memory.limit_in_bytes", "\ntotal_rss "},
	{"0::", "sys/fs/cgroup", "memory.max", "\nanon "},
}

// availableMiB returns the memory that this process and its children can still use. In a container
// that can be less than the host has.
func availableMiB(root fs.FS) (int, error) {
	// A missing file is empty: most control groups have no limit.
	read := func(name ...string) string {
		b, _ := fs.ReadFile(root, path.Join(name...))
		return "\n" + string(b)
	}
	kib, err := process.ProcField(read("proc/meminfo"), "MemAvailable:")
	if err != nil {
		return 0, fmt.Errorf("read /proc/meminfo: %w", err)
	}
	mib, groups := kib>>10, read("proc/self/cgroup")
	for _, c := range memoryControllers {
		_, rest, _ := strings.Cut(groups, c.name)
		group, _, _ := strings.Cut(rest, "\n")
		for dir := path.Join(c.mount, group); strings.HasPrefix(dir, c.mount); dir = path.Dir(dir) {
			limit, err := strconv.Atoi(strings.TrimSpace(read(dir, c.limit)))
			if err != nil {
				continue
			}
			used, _ := process.ProcField(read(dir, "memory.stat"), c.used) // 0 if it is not known
			mib = min(mib, (limit-used)>>20)
		}
	}
	return mib, nil
}

func TestSmallMachineIsRejected(t *testing.T) {
	for r, want := range map[resources]string{
		{memoryMiB: 8000, files: 20000}:  "need 12512 MiB of memory",
		{memoryMiB: 16000, files: 1024}:  "need 3064 open files",
		{memoryMiB: 16000, files: 20000}: "<nil>",
	} {
		if got := fmt.Sprint(r.check(1000)); !strings.Contains(got, want) {
			t.Errorf("%+v: error %q, want %q", r, got, want)
		}
	}
}

func TestControlGroupLimitsTheAvailableMemory(t *testing.T) {
	const gib, usedMiB = "1073741824\n", "1048576\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  int
	}{
		"no limit": {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n"}, 4096},
		"version 1": {map[string]string{
			"proc/self/cgroup": "4:memory:/a\n0::/\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": gib,
			"sys/fs/cgroup/memory/a/memory.stat":           "rss 0\ntotal_rss " + usedMiB,
		}, 1023},
		"version 2, limit of the parent": {map[string]string{
			"proc/self/cgroup":            "0::/a/b\n",
			"sys/fs/cgroup/a/memory.max":  gib,
			"sys/fs/cgroup/a/memory.stat": "anon " + usedMiB,
		}, 1023},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemAvailable: 4194304 kB\n")}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, err := availableMiB(root); got != c.want || err != nil {
			t.Errorf("%s: %d MiB, error %v, want %d MiB", name, got, err, c.want)
		}
	}
}
