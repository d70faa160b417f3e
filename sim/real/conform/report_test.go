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

func TestRuleIsUntestedIfItsPreparationFails(t *testing.T) {
	for untested, run := range map[bool]func(*trial){
		true: func(t *trial) { t.prepare("p1 joins", func() { t.failf("no reply") }) },
		false: func(t *trial) {
			t.prepare("p1 joins", func() {})
			t.failf("no ack")
		},
	} {
		tr := newTrial("name", "")
		tr.attempt(run)
		if text := judge(packetChecks[0], tr).text; strings.Contains(text, "rule:     (not tested") != untested {
			t.Errorf("with a failed preparation: %v, the report is\n%s", untested, text)
		}
	}
}

// runElsewhere runs the checks of our agent outside the folder of the package, like bin/conform.
func runElsewhere(t *testing.T, args ...string) (out string, ok bool) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, append(args, "-agent="+process.Ours)...)
	cmd.Dir = t.TempDir()
	b, err := cmd.CombinedOutput()
	return string(b), err == nil
}

func TestRunWithoutAnyCheckFails(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	for _, args := range [][]string{
		{"-test.run=TestGosip"},
		{"-test.run=TestGossip/4.1/misspelled", "-level=wire"},
		{"-test.run=TestCLI", "-level=wire"},
	} {
		junit := writeFile(t, "report.xml", "an earlier report")
		out, ok := runElsewhere(t, append(args, "-junit="+junit)...)
		wantTexts(t, out, "no check has run")
		if suites := readJUnit(t, junit).Suites; ok || len(suites) != 1 || suites[0].Failures != 1 {
			t.Errorf("%v: the run or its report shows a success", args)
		}
	}
}

func TestOnlyChecksRunOutsideThePackageFolder(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	out, ok := runElsewhere(t, "-level=wire", "-section=tags", "-test.v", "-test.skip=Outside")
	if !ok || !strings.Contains(out, "passed\tTestSerf/") || strings.Contains(out, "TestListOfChecks") {
		t.Error(out)
	}
}

// The agent rejects the versions of the second member.
func TestFailedPreparationNamesTheMissingMember(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	defer tr.finish()
	tr.attempt(func(t *trial) {
		a, p := t.cluster()
		rejected := p.silentMember("y", 1)
		rejected.Vsn = []byte{9, 1, 9, 9, 1, 9}
		p.addInState(a, stateAlive, p.alive(1), rejected)
	})
	wantTexts(t, tr.failure, `the member "y" is missing`)
}
