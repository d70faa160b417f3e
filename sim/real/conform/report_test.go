//go:build real

package conform

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// The program only prints its usage. It thus passes a check that this project's agent is known to
// fail, and the shared agent never starts.
func TestOtherProgramGetsAVerdictForEachCheck(t *testing.T) {
	program := t.TempDir() + "/serf"
	script := "#!/bin/sh\necho '" + generalUsage + "' >&2\nexit 127\n"
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(os.Args[0], "-agent="+program, "-test.run=^Test(CLI|Gossip)$/^2$").CombinedOutput()
	if err == nil {
		t.Error("the exit status is 0")
	}
	for _, want := range []string{
		"passed\tTestCLI/2/help-command-is-127\t",
		"failed\tTestGossip/2/unknown-type-is-dropped\t",
		"failed\tTestGossip/2/stream-types-in-packets-are-dropped\t",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	if strings.Contains(string(out), "panic") {
		t.Errorf("a check has panicked:\n%s", out)
	}
}

// Peers read in goroutines of their own, where a panic would end all checks.
func TestPeersRejectMalformedPackets(t *testing.T) {
	for _, packet := range [][]byte{
		{typeLabel, 9}, {typeCompound}, {typeCompound, 1}, {typeCompound, 1, 0, 0}, {typeCompound, 1, 0, 9},
	} {
		if _, err := (wrapping{}).unwrap(packet); err == nil {
			t.Errorf("%x is accepted", packet)
		}
	}
}

func TestPeersReadCompressedPartsOfCompounds(t *testing.T) {
	messages, err := wrapping{}.unwrap(compound(message(typeNack, nack{1}), compress(message(typeAck, ack{SeqNo: 2}))))
	if err != nil || len(messages) != 2 || !isAck(2)(messages[1]) {
		t.Errorf("got %v and %v, want a nack and an ack", messages, err)
	}
}

func TestSummaryIsBySubjectUnlessALevelIsNamed(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	args := []string{"-agent=" + process.Ours, "-test.run=^TestCLI$/^2$/^help-command-is-127$"}
	out, _ := runSuite(t, args...)
	wantTexts(t, out, "\nsubject                               passed  failed   known   fixed\nCLI       2 ",
		"\nall                                        1       0       0       0\n")
	out, _ = runSuite(t, append(args, "-level=all")...)
	wantTexts(t, out, "\nlevel  ", "\ninterface  ")
}
