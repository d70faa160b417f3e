package render

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/cmd/internal/render/serverlist"
	"serf/membership"
	"serf/sim/testutil"
)

// steppedKeeper is a loop whose readings and time a test supplies.
type steppedKeeper struct {
	*keeper
	t   *testing.T
	now time.Time
}

func newSteppedKeeper(t *testing.T) *steppedKeeper {
	s := newSite(t)
	s.options.Checks, s.timing = []string{"http=none"}, defaultTiming
	testutil.WriteFile(t, s.options.Template, nodes+`{{range members}}{{.Node}} {{end}}`)
	r, err := newRenderer(t.Context(), s.options, s.timing, printLines(&s.log))
	testutil.Require(t, err)
	k := newKeeper(s.options, s.timing, r, reading{})
	k.statePath = statePath(s.options.Out)
	return &steppedKeeper{k, t, time.Now()}
}

// poll repeats r each second for d.
func (k *steppedKeeper) poll(r reading, d time.Duration) {
	for range d / time.Second {
		k.now = k.now.Add(time.Second)
		r.at = k.now
		k.acceptReading(r)
		k.step(k.t.Context(), k.now)
		if k.executor.isBusy() {
			e := <-k.executor.results
			k.executor.accept(e)
			k.accept(e.page, e.err)
		}
	}
}

// fleetReading has n servers. The first has the given status.
func fleetReading(version, n int, status string) reading {
	v := serverlist.View{Trusted: true, Connection: 1}
	for i := range n {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(i >> 8), byte(i)}), 7946)
		v.Members = append(v.Members, serverlist.Member{
			Name: fmt.Sprint("n", i), Addr: addr, Status: "alive", Tags: map[string]string{"port_http": "80"},
		})
	}
	v.Members[0].Status = status
	return reading{view: v, version: version}
}

func TestIdleStepAllocatesTheSameForAnyCluster(t *testing.T) {
	for _, members := range []int{10, 1000} {
		k, r := newSteppedKeeper(t), fleetReading(2, members, "failed")
		k.poll(fleetReading(1, members, "alive"), 5*time.Second)
		k.poll(r, 5*time.Second)
		if n := testing.AllocsPerRun(20, func() { k.poll(r, time.Second) }); n > 100 {
			t.Errorf("%d members: got %v allocations in a step, want at most 100", members, n)
		}
	}
}

func TestTimesCountFromTheLastPollOfAnIdleLoop(t *testing.T) {
	k := newSteppedKeeper(t)
	isHost := func() bool {
		return slices.ContainsFunc(k.input[membersKey].servers, func(s serverlist.Server) bool { return s.Name == "n0" })
	}
	k.poll(fleetReading(1, 3, "alive"), 7*time.Minute)
	left := fleetReading(2, 3, "left")
	k.poll(left, membership.RestartWithin-time.Second)
	testutil.Want(t, "listed while it may restart", isHost(), true)
	k.poll(left, time.Second)
	testutil.Want(t, "listed after that", isHost(), false)
}

func TestIdleLoopStoresTheTimeOfItsLastPoll(t *testing.T) {
	k := newSteppedKeeper(t)
	k.poll(fleetReading(1, 3, "alive"), time.Minute)
	k.save(k.now)
	stored := newState(k.checks, nil)
	testutil.Require(t, stored.load(k.statePath))
	for _, seen := range []time.Time{stored.Hosts.Known["n0"].Seen, stored.Services["http"].Known["n0"].Seen} {
		testutil.Want(t, "age of the stored time", k.now.Sub(seen), 0)
	}
}

func TestOnlyALoopWithoutWorkOmitsTicks(t *testing.T) {
	now, current, d := time.Now(), new(page), defaultTiming
	for name, tt := range map[string]struct {
		change func(*keeper)
		want   time.Duration
	}{
		"idle":            {func(*keeper) {}, d.poll + d.tick},
		"overdue reading": {func(k *keeper) { k.reading.at = now.Add(-2 * d.poll) }, d.tick},
		"file to compare": {func(k *keeper) { k.output.comparedAt = now.Add(d.poll - d.addition) }, d.poll},
		"page to write":   {func(k *keeper) { k.page = new(page) }, d.tick},
		"failed write":    {func(k *keeper) { k.output.err = errNoView }, d.tick},
		"timed check":     {func(k *keeper) { k.isOutdated = true }, d.tick},
		"check":           {func(k *keeper) { k.checker.running = map[target]*series{{}: nil} }, d.tick},
		"state to store":  {func(k *keeper) { k.isUnsaved = true }, d.tick},
		"execution":       {func(k *keeper) { k.executor.began = now }, d.tick},
	} {
		k := &keeper{
			renderer: &renderer{page: current}, timing: d, executor: newExecutor(), checker: new(checker),
			reading: reading{at: now}, output: output{current: current, comparedAt: now},
		}
		tt.change(k)
		testutil.Want(t, name, k.stepDelay(now), tt.want)
	}
}
