package run

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

var seedsFlag = flag.Int("seeds", 50, "number of histories in TestRandomDeploys")

const randomServers = 5

// history is a site with random deploys and faults.
type history struct {
	*runtest.World
	rand               *rand.Rand
	services           []runtest.Services  // by the number of the host
	outages            map[int][]time.Time // when each host has died or rebooted
	rollbacks, reloads bool                // these happen
	interval           time.Duration       // check_interval
}

// rollout is a run in a history.
type rollout struct {
	*runtest.Trial
	interruption interruption
	interrupted  bool
	awaited      sync.Map // has the names of the members that were asked about their health
	ended        time.Time
	err          error
}

// interruption ends a run when it first sends a request of a phase to a member. The zero value
// does nothing.
type interruption struct{ kind, phase, member string }

var (
	interruptionKinds = []string{"Ctrl-C", "SIGTERM", "lost agent"}
	phases            = []string{"prepare", "start", "draining", "running", "checking", "health"}
)

// phaseOf returns the entry of phases to which a request belongs.
func phaseOf(q wire.Request) string {
	if q.Seen != nil {
		return string(q.Seen.State)
	}
	return string(q.Step)
}

func TestRandomDeploys(t *testing.T) {
	if !testutil.HasRaceDetector() { // the detector finds most in this test
		testutil.Slow(t)
	}
	statuses, interrupted := make(map[int]int), make(map[string]int)
	for seed := range *seedsFlag {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runtest.InSiteWith(t, randomServers, 2, func(w *runtest.World) {
				h := &history{World: w, rand: rand.New(rand.NewPCG(uint64(seed), 0)), outages: map[int][]time.Time{}}
				play := h.play
				if seed%2 == 1 {
					play = h.playAlone
				}
				h.setUp()
				for _, c := range play() {
					statuses[h.check(c)]++
					if c.interrupted {
						interrupted[c.interruption.phase]++
					}
				}
			})
		})
	}
	t.Logf("runs by exit status: %v; interruptions by phase: %v", statuses, interrupted)
	if len(statuses) < 3 && *seedsFlag >= 50 && !t.Failed() {
		t.Error("the histories lack an exit status")
	}
}

func (h *history) upTo(d time.Duration) time.Duration { return time.Duration(h.rand.Int64N(int64(d))) }

// setUp draws the durations of the scripts, and the check_interval.
func (h *history) setUp() {
	for _, host := range h.Hosts {
		h.services = append(h.services, host.Offered)
		host.Duration = h.upTo(4 * time.Second)
	}
	h.interval = runtest.CheckInterval
	if h.rand.IntN(3) > 0 {
		h.interval += h.upTo(time.Minute).Truncate(runtest.CheckInterval)
	}
	h.SetCheckInterval(h.interval)
}

func (h *history) drawInterruption() interruption {
	return interruption{
		kind:   interruptionKinds[h.rand.IntN(len(interruptionKinds))],
		phase:  phases[h.rand.IntN(len(phases))],
		member: fmt.Sprint("n", 1+h.rand.IntN(randomServers)),
	}
}

// playAlone runs one deploy, during which a service may die or hang, and which may be interrupted.
// Among the many faults of play, another fault would usually hide a false success.
func (h *history) playAlone() []*rollout {
	c := &rollout{Trial: h.Deploy("v1")}
	c.Batch, c.Drain = 1+h.rand.IntN(3), 5*time.Second
	victim, delay, hangs := 1+h.rand.IntN(randomServers), c.HealthyFor+h.upTo(30*time.Second), h.rand.IntN(2) == 0
	if h.rand.IntN(2) == 0 {
		c.interruption = h.drawInterruption()
	}
	if h.rand.IntN(4) == 0 { // the run only waits for drained members, and one does not come back
		c.WaitHealthy, c.HealthyFor, delay = 0, 0, 0
		c.interruption.phase, c.interruption.member = "health", fmt.Sprint("n", victim)
	}
	s := h.Hosts[victim].Service
	h.Hosts[victim].OnEnd = func(release string) {
		s.Install(release)
		time.AfterFunc(delay, func() { s.Kill(hangs) })
	}
	h.runAfter(h.upTo(h.interval), c)
	time.Sleep(c.Drain) // for starts that were not cancelled
	return []*rollout{c}
}

// play runs one to three deploys during faults, rollbacks and reloads, and returns them when all
// have ended.
func (h *history) play() (deploys []*rollout) {
	var wg sync.WaitGroup
	h.rollbacks, h.reloads = h.rand.IntN(3) == 0, h.rand.IntN(3) == 0
	for i := range 1 + h.rand.IntN(3) {
		c := &rollout{Trial: h.Deploy(fmt.Sprint("v", i+1))}
		if h.rand.IntN(4) == 0 {
			c.interruption = h.drawInterruption()
		}
		c.Service = []string{"", "http", "api"}[h.rand.IntN(3)]
		if c.Service == "api" {
			c.Name, c.Payload = "deploy-api", fmt.Append(nil, "api-v", i+1)
		}
		c.Batch, c.Drain = 1+h.rand.IntN(3), time.Duration(h.rand.IntN(2))*5*time.Second
		if limit := []time.Duration{0, 0, 0, 1, c.HealthyFor, time.Minute}[h.rand.IntN(6)]; limit > 0 {
			c.Payload = fmt.Appendf(c.Payload, "/%v", h.upTo(limit))
		}
		delay := h.upTo([]time.Duration{time.Millisecond, time.Minute}[h.rand.IntN(2)])
		deploys = append(deploys, c)
		wg.Go(func() { h.runAfter(delay, c) })
		if h.rollbacks {
			back := h.Command("sh", slices.Collect(maps.Keys(c.Members))...)
			back.Payload, back.Service = []byte("v0"), []string{"", c.Service}[h.rand.IntN(2)]
			if c.Service == "api" {
				back.Payload = []byte("api-v0")
			}
			delay := delay + h.upTo(30*time.Second)
			wg.Go(func() { h.runAfter(delay, &rollout{Trial: back}) })
		}
		if h.reloads {
			i, delay, duration := 1+h.rand.IntN(c.Batch), delay+h.upTo(30*time.Second), h.upTo(time.Minute)
			wg.Go(func() { h.reloadAfter(delay, duration, i, c.Trial) })
		}
	}
	for range h.rand.IntN(3) {
		time.Sleep(h.upTo(time.Minute))
		h.causeFault()
	}
	wg.Wait()
	time.Sleep(time.Minute) // for starts that are still on their way
	return deploys
}

func (h *history) runAfter(delay time.Duration, c *rollout) {
	time.Sleep(delay)
	ctx, terminate := context.WithCancel(h.T.Context())
	defer terminate()
	stop := make(chan struct{})
	interrupt := sync.OnceValue(func() error {
		c.interrupted = true
		switch c.interruption.kind {
		case "Ctrl-C":
			close(stop)
		case "SIGTERM":
			terminate()
		default:
			return errors.New("lost the agent")
		}
		return nil
	})
	c.Stop = stop
	c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
		q, _ := wire.Decode[wire.Request](body)
		if q.Step == wire.StepHealth {
			c.awaited.Store(member, true)
		}
		if at := c.interruption; at.kind != "" && at.member == member && at.phase == phaseOf(q) {
			if err := interrupt(); err != nil {
				return nil, err
			}
		}
		return c.Forward(ctx, member, body)
	}
	c.Began = time.Now()
	c.err = c.Run(ctx)
	c.ended = time.Now()
	if c.err != nil && !c.interrupted {
		h.T.Error(c.err)
	}
}

// reloadAfter replaces the handler of c on host i, and removes its check for a while.
func (h *history) reloadAfter(delay, duration time.Duration, i int, c *runtest.Trial) {
	time.Sleep(delay)
	h.Change(func() { h.Hosts[i].Handlers[c.Name] = runhost.Match{Handlers: 1, Signed: true} })
	s := h.services[i].Of(string(c.Payload))
	s.Reload(false)
	time.Sleep(duration)
	s.Reload(true)
}

func (h *history) causeFault() {
	i, kind := 1+h.rand.IntN(randomServers), h.rand.IntN(6)
	if kind >= 4 {
		h.services[i][h.rand.IntN(2)].Kill(kind == 5)
		return
	}
	if kind < 2 {
		h.Isolate(i * kind) // the host of the commands, or a server
		time.Sleep(h.upTo(90 * time.Second))
		h.Isolate()
		return
	}
	h.outages[i] = append(h.outages[i], time.Now())
	h.Crash(i)
	if kind == 3 {
		time.Sleep(h.upTo(20 * time.Second))
		host := h.NewHost(h.Start(i), h.services[i].Attach)
		h.Change(func() { h.Hosts[i] = host })
	}
}

// check checks the promises of a deploy that has ended, and returns its exit status.
func (h *history) check(c *rollout) (status int) {
	name, started, succeeded := string(c.Payload), false, c.err == nil
	for _, r := range c.Results {
		started, succeeded = started || r.Outcome.Started(), succeeded && r.Outcome.Succeeded()
		if c.Service != "" && strings.Contains(r.Detail, map[string]string{"http": "check api", "api": "check http"}[c.Service]) {
			h.T.Errorf("%s for %s depends on another service: %+v", name, c.Service, r)
		}
		i, _ := strconv.Atoi(r.Member[1:])
		_, wasAwaited := c.awaited.Load(r.Member)
		if r.Outcome == wire.OK && wasAwaited && c.WaitHealthy == 0 && !h.hasWorked(i, name, c.Began.Add(c.FinishedAfter[r.Member]), c.ended) {
			h.T.Errorf("%s is ok on %s, which has not come back", name, r.Member)
		}
		if r.Outcome == wire.OK && h.hasFailedAlone(i, name, c.HealthyFor) {
			h.T.Errorf("%s is ok on %s, although its check failed", name, r.Member)
		}
	}
	reached := len(slices.DeleteFunc(slices.Clone(h.Starts), func(s string) bool { return !strings.HasSuffix(s, " "+name) }))
	isComplete := len(c.Results) == randomServers || (c.err != nil && reached == 0)
	if !isComplete || (runtest.Lifetime(name) <= c.HealthyFor && reached > c.Batch && !h.rollbacks && !h.reloads) {
		h.T.Errorf("%s has reached %d servers with a batch of %d: %+v", name, reached, c.Batch, c.Results)
	}
	switch {
	case succeeded && c.WaitHealthy == 0: // the last members are not awaited
		return 0
	case succeeded:
		last := c.Began.Add(slices.Max(slices.Collect(maps.Values(c.FinishedAfter))))
		for i := 1; i <= randomServers; i++ {
			if !h.reloads && !h.hasWorked(i, name, last.Add(-blindSpot), c.ended) {
				h.T.Errorf("%s has succeeded, but n%d was dead at the end, with checks every %v", name, i, h.interval)
			}
			if problem := h.problem(i, name, c.HealthyFor, last); problem != "" {
				h.T.Errorf("%s has succeeded, but n%d %s", name, i, problem)
			}
		}
		return 0
	case started:
		return 2
	case reached > 0:
		h.T.Errorf("%s has started on %d servers, but reports %+v", name, reached, c.Results)
	}
	return 1
}

// blindSpot is the time before the last outcome in which the manual allows a death to be missed.
const blindSpot = 2 * time.Second

// hasWorked reports whether the service of a release on host i has worked at any time in a period.
func (h *history) hasWorked(i int, name string, from, to time.Time) bool {
	s := h.services[i].Of(name)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for j, r := range s.Releases {
		wasReplaced := j+1 < len(s.Releases) && s.Releases[j+1].Installed.Before(from)
		if !wasReplaced && !r.Installed.After(to) && r.Broken.After(from) && r.Broken.After(r.Installed) {
			return true
		}
	}
	return false
}

// hasFailedAlone reports whether the check of a release on host i has failed within healthyFor, and
// before the script of the next release had started. Such a release never works again.
func (h *history) hasFailedAlone(i int, name string, healthyFor time.Duration) bool {
	s := h.services[i].Of(name)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	j := slices.IndexFunc(s.Releases, func(r runtest.Deployed) bool { return r.Name == name })
	if j < 0 || s.Releases[j].Failed.IsZero() || s.Releases[j].Failed.Sub(s.Releases[j].Installed) >= healthyFor {
		return false
	}
	return j+1 == len(s.Releases) || s.Releases[j+1].Installed.After(s.Releases[j].Failed)
}

// problem returns why host i has not installed a release and then stayed healthy until the end, or
// "". A check needs three attempts to notice a fault.
func (h *history) problem(i int, name string, healthyFor time.Duration, end time.Time) string {
	s := h.services[i].Of(name)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	first := slices.IndexFunc(s.Releases, func(r runtest.Deployed) bool { return r.Name == name })
	if first < 0 {
		return "has not installed it"
	}
	since := s.Releases[first].Installed
	if slices.ContainsFunc(h.outages[i], func(at time.Time) bool { return at.After(since) && at.Before(end) }) {
		return "has died or rebooted"
	}
	for j, r := range s.Releases[first:] {
		until := end
		if next := first + j + 1; next < len(s.Releases) && s.Releases[next].Installed.Before(end) {
			until = s.Releases[next].Installed
		}
		noticedAfter := 3 * h.interval
		if r.Hangs {
			noticedAfter += h.interval // the timeout of the last attempt
		}
		switch {
		case h.reloads: // a service without a check can break unnoticed
		case j == 0 && !h.rollbacks && min(until.Sub(since), r.Broken.Sub(since)) < healthyFor:
			return "has not served it for long enough"
		case until.Sub(r.Broken) > noticedAfter:
			return "was down with " + r.Name
		}
	}
	return ""
}
