package process_test

import (
	"os"
	"os/exec"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestPeakMemoryOfRunningProcess(t *testing.T) {
	_, err := os.Stat("/proc/self/clear_refs")
	testutil.NeedFeature(t, "a peak of memory that can be reset", err)
	var out process.Output
	cmd := exec.Command("sh", "-c", "echo started; read x")
	_, err = cmd.StdinPipe()
	testutil.Require(t, err)
	cmd.Stdout = &out
	p, err := process.Start(cmd)
	testutil.Require(t, err)
	defer p.Kill()
	testutil.Eventually(t, "the program runs", func() bool { return out.String() != "" })
	testutil.Require(t, p.ResetPeakMemory())
	if peak, err := p.MemoryKiB("VmHWM"); err != nil || peak < 100 {
		t.Errorf("peak: %d KiB, %v", peak, err)
	}
}
