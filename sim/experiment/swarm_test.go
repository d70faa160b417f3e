package experiment

import (
	"math"
	"runtime"
	"testing"

	"serf/sim/testutil"
)

// quickSeeds is the number of trials in this test. The command make sim runs many more.
const quickSeeds = 8

func TestSwarmKeepsAllInvariants(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for seed := uint64(1); seed <= quickSeeds; seed++ {
		trial := DrawTrial(seed, 0)
		if trial.Hosts > 30 {
			trial = DrawTrial(seed, 30)
		}
		out, err := trial.Run()
		if err != nil {
			t.Fatal(err)
		}
		if out.Violation != nil {
			t.Errorf("%v\n%v\n%s", out.Violation, &trial, trial.Timeline())
		}
	}
}

// failedTrial has once violated an invariant.
type failedTrial struct {
	seed  uint64
	hosts int
	why   string
}

func repeatTrials(t *testing.T, trials []failedTrial) {
	for _, failed := range trials {
		trial := DrawTrial(failed.seed, failed.hosts)
		// These trials have failed with small events, and without values or turnover.
		trial.hardships.large = false
		trial.hardships.values = false
		trial.turnover = false
		if out, err := trial.Run(); err != nil || out.Violation != nil {
			t.Errorf("%v\nviolation %v, error %v\nearlier cause: %s", &trial, out.Violation, err, failed.why)
		}
	}
}

func TestTrialsThatFailedKeepAllInvariants(t *testing.T) {
	testutil.Slow(t)
	repeatTrials(t, []failedTrial{
		{97143004, 5, "two faults sent events with the same name in the same millisecond"},
		{5812, 10, "an event from the startup buffer counted as new"},
		{6610001005, 12, "a receiver that had not joined yet gossiped an earlier event"},
		{5800394005, 5, "a clock was behind, and the agent had taken itself for its first peer"},
		{5800355007, 9, "an event of the snapshot replaced one from directly after the start"},
		{7247002, 7, "an event from the startup buffer counted as new"},
		{7008005, 8, "a sender that had not joined yet gossiped an earlier event"},
		{7067007, 11, "forged query clocks were just close enough to count as equal"},
		{7047002, 3, "a sender that was cut off gossiped an earlier event"},
		{7053002, 6, "the periodic push/pulls missed the only member that knew of a force-leave"},
		{7072000, 7, "a lone member contacted only one that refuses streams"},
		{7048006, 12, "the push/pulls of a restarted member blocked its slow link"},
		{113001, 4, "the burst before the faults was still being gossiped"},
		{1048772003, 3, "the burst before the faults was still being gossiped"},
		{1048793006, 3, "a push/pull waited in the socket of a paused host that had not joined"},
		{31000329005, 8, "the late reply to a join ignored events, although a peer had joined meanwhile"},
		{31000356002, 5, "a receiver that was cut off gossiped an earlier event"},
		{31001040007, 9, "the gossip of a new address went only to members that had moved, too"},
		{31001078001, 5, "a step of its clock made the event of a cut-off sender seem older than a start"},
		{31002251006, 4, "the order of two events was in doubt after a pause"},
		{31002920005, 9, "the request of a push/pull was delayed by the network"},
		{31003519004, 9, "an event from the startup buffer was forwarded as new"},
		{31003666004, 3, "a clock before 1970 counted as behind that of a peer that sent none"},
		{32000248003, 4, "a receiver whose last peer was leaving gossiped an earlier event"},
		{32100360002, 8, "the late reply of a join address that counted as failed ignored a new event"},
		{33000167002, 8, "a pause had widened the span of the later of two events"},
		{33001244004, 6, "a sender that had not joined yet gossiped an earlier event, which replaced one"},
		{33001499004, 6, "a sender that had not joined yet gossiped an earlier event, which replaced one"},
		{33000475007, 4, "a sender went on gossiping an event until its slow join had ended"},
		{33001953004, 12, "a forged clock was set back to that of a new member, which removed stored events"},
		{34001177006, 8, "a cut-off sender used a Lamport time from before the first join of a restarted member"},
		{34001650, 3, "a leave that was cut short did not report an event that no other member had"},
		{34001850006, 4, "a slow transfer left the order of two events in doubt"},
		{35000840006, 11, "an event was sent before the late reply to a join by hand"},
		{35001668004, 4, "a join address that was cut off replied late, with an event from after the start"},
		{35002036001, 7, "the request of a push/pull waited until its sender could send again"},
		{36300199000, 3, "a member that had lost all others did not notice its pause"},
		{36300317001, 5, "the late reply of a second join address dropped a new event in doubt"},
		{36400161003, 3, "gossip waited in the socket of a host that was slow after a pause"},
		{36400458005, 7, "gossip waited in the socket of a slow host"},
		{36500778003, 9, "the first peer was new itself, and the slow reply of the next left an event in doubt"},
		{36501297001, 8, "the health score was still falling when the members agreed"},
		{36501428006, 8, "the first peer was new itself, and a slow push/pull left an event in doubt"},
		{27011122006, 6, "a second overdue timer after a pause counted as the start of another stall"},
		{348269686003, 6, "failed fetches from a member that refuses streams delayed those from another"},
	})
}

func TestLargeTrialsThatFailedKeepAllInvariants(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	repeatTrials(t, []failedTrial{
		{5800421, 103, "a clock was behind, and the first peer was new itself"},
		{31000242, 118, "a member that had changed its tags in an outage was still listed as failed"},
		{31002206, 91, "an event from the startup buffer was forwarded as new"},
		{33001023, 93, "a change of tags hid a force-leave that only push/pulls spread"},
		{33001146, 54, "a change of tags hid a force-leave that only push/pulls spread"},
		{36100012, 107, "gossip missed a new member while 30 others changed their addresses"},
	})
}

func TestTurnoversThatFailedKeepAllInvariants(t *testing.T) {
	testutil.Slow(t)
	for _, failed := range []failedTrial{
		{19, 5, "after a power cut, a clock that was behind made an old snapshot seem the newest"},
		{39, 5, "a clock that was ahead made a snapshot seem older than the cluster's watch"},
		{1139, 8, "two new members met before they met the only survivor, and ignored its list"},
		{1238, 5, "a private member returned from the snapshot after a second power cut"},
		{1460, 5, "a departure from before a change of the clock counted as one that no member had seen"},
		{2488, 11, "a member kept the age that it had presumed, although the cluster knew the real one"},
		{5223, 6, "a member got a prune and its refutation only after a partition"},
	} {
		trial := DrawTrial(failed.seed, failed.hosts)
		if out, err := trial.Run(); err != nil || out.Violation != nil || !trial.turnover {
			t.Errorf("%v\nviolation %v, error %v\nearlier cause: %s", &trial, out.Violation, err, failed.why)
		}
	}
}

func TestSwarmAcceptsTheLastSeed(t *testing.T) {
	s := Swarm{From: math.MaxUint64, To: math.MaxUint64, Hosts: 4, Workers: 1}
	r, err := s.Run(t.Context())
	if err != nil || r.Trials != 1 {
		t.Errorf("%d trials, %v", r.Trials, err)
	}
}

func TestTrialsAreDeterministic(t *testing.T) {
	run := func(processors int, direct bool) string {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(processors))
		trial := DrawTrial(7, 20)
		trial.Encrypted, trial.Direct = true, direct
		out, err := trial.Run()
		if err != nil {
			t.Fatal(err)
		}
		return out.Hash
	}
	first := run(1, true)
	for _, again := range []struct {
		processors int
		direct     bool
	}{{2, true}, {2, false}} {
		if got := run(again.processors, again.direct); got != first {
			t.Errorf("%d processors, direct %v: %s, want %s", again.processors, again.direct, got, first)
		}
	}
}

// Each optional network condition occurs in some trials but not in all, and has an effect.
func TestTrialsHaveRandomNetworkConditions(t *testing.T) {
	const seeds = 50
	var tail, limit, refuse, skew int
	for seed := range uint64(seeds) {
		trial := DrawTrial(seed, 0)
		for _, drawn := range []struct {
			is    bool
			count *int
		}{
			{trial.Network.LatencyTail > 0, &tail}, {trial.Network.PacketBytesMax > 0, &limit}, {trial.Network.Refuse > 0, &refuse}, {trial.Skew > 0, &skew},
		} {
			if drawn.is {
				*drawn.count++
			}
		}
	}
	for name, count := range map[string]int{"latency tail": tail, "packet size limit": limit, "refused streams": refuse, "clock errors": skew} {
		if count < seeds/5 || count > seeds*4/5 {
			t.Errorf("%s in %d of %d trials, want about half", name, count, seeds)
		}
	}
	trial := DrawTrial(1, 20)
	trial.Network.PacketBytesMax, trial.Network.Refuse = 500, 0.3
	out, err := trial.Run()
	if err != nil {
		t.Fatal(err)
	}
	if out.Violation != nil || out.Counts.TooLarge == 0 || out.Counts.Refused == 0 {
		t.Errorf("violation %v, %d packets too large, %d streams refused; want no violation and at least one of the others", out.Violation, out.Counts.TooLarge, out.Counts.Refused)
	}
}
