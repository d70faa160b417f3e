package daemon

import (
	"os"
	"os/exec"
	"runtime"
	runtimemetrics "runtime/metrics"
	"testing"

	"serf/sim/testutil"
)

func currentGCPercent() int {
	sample := []runtimemetrics.Sample{{Name: "/gc/gogc:percent"}}
	runtimemetrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// inOwnProcess reports whether the test runs alone in a process with the given GOGC. Otherwise it
// runs the test in such a process, because the agents of other tests also change the setting.
func inOwnProcess(t *testing.T, gogc string) bool {
	const marker = "GARBAGE_TEST_PROCESS"
	if os.Getenv(marker) != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), marker+"=1", "GOGC="+gogc)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

func TestGarbageIsLimitedAfterTheFirstCollection(t *testing.T) {
	if !inOwnProcess(t, "") {
		return
	}
	collectOften()
	if got := currentGCPercent(); got > firstGCPercent {
		t.Fatalf("GOGC is %d at the start, want at most %d", got, firstGCPercent)
	}
	testutil.Eventually(t, "GOGC has its final value", func() bool {
		runtime.GC()
		return currentGCPercent() == gcPercent
	})
}

func TestGOGCOfTheOperatorWins(t *testing.T) {
	if !inOwnProcess(t, "200") {
		return
	}
	collectOften()
	runtime.GC()
	testutil.Want(t, "GOGC", currentGCPercent(), 200)
}
