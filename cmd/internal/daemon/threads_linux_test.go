package daemon

import (
	"math"
	"strings"
	"testing"
	"testing/fstest"

	"serf/sim/testutil"
)

// tree returns a root directory with files of the form "PATH=CONTENT".
func tree(files ...string) fstest.MapFS {
	root := make(fstest.MapFS)
	for _, f := range files {
		name, content, _ := strings.Cut(f, "=")
		root[name] = &fstest.MapFile{Data: []byte(content + "\n")}
	}
	return root
}

func TestOtherProcessesOfTheUserTakeRoom(t *testing.T) {
	root := tree("proc/loadavg=0.10 0.20 0.30 2/300 77",
		"proc/self/status=Name:\tserf\nUid:\t7\t7\t7\t7\nThreads:\t6",
		"proc/10/status=Name:\tserf\nUid:\t7\t7\t7\t7\nThreads:\t6",
		"proc/11/status=Name:\tjava\nUid:\t7\t0\t0\t0\nThreads:\t90",
		"proc/12/status=Name:\tother\nUid:\t8\t7\t7\t7\nThreads:\t200")
	for limit, want := range map[uint64]int{100: 4, 50: -46, 5000: 4700, math.MaxUint64: math.MaxInt32 - 300} {
		testutil.Want(t, "room", roomOfUser(root, 7, limit), want)
	}
	testutil.Want(t, "room without /proc", roomOfUser(tree(), 7, 5000), 0)
}

func TestFullestCgroupLimitsTheRoom(t *testing.T) {
	const v2, v1 = "sys/fs/cgroup/", "sys/fs/cgroup/pids/"
	for name, c := range map[string]struct {
		root fstest.MapFS
		want int
	}{
		"no limit": {tree("proc/self/cgroup=0::/a", v2+"a/pids.max=max", v2+"a/pids.current=6"), math.MaxInt32},
		"service":  {tree("proc/self/cgroup=0::/a/b", v2+"a/b/pids.max=16", v2+"a/b/pids.current=6"), 10},
		"parent": {tree("proc/self/cgroup=0::/a/b", v2+"a/b/pids.max=900", v2+"a/b/pids.current=6",
			v2+"a/pids.max=1000", v2+"a/pids.current=995"), 5},
		"container": {tree("proc/self/cgroup=0::/", v2+"pids.max=20", v2+"pids.current=6"), 14},
		"container with version 1": {tree("proc/self/cgroup=9:cpu:/docker/x\n8:pids:/docker/x\n0::/",
			v1+"pids.max=20", v1+"pids.current=6"), 14},
	} {
		testutil.Want(t, name, roomInCgroups(c.root), c.want)
	}
}
