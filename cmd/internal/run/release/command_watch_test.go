package release

import (
	"math/rand/v2"
	"testing"
	"time"

	"serf/sim/testutil"
)

// desk plays the driver of a Command. Its servers a, b and c install in no time.
type desk struct {
	*Command
	now     time.Time
	asked   map[string]int
	reports []Report
	done    *Summary
}

var healthy = Status{Health: Serving, Installed: releaseOf(2).Stamp, Wanted: releaseOf(2).Stamp, Stored: true}

// playDesk returns when the command has ended, or begins to undo. After the last install, answer
// gives the status of a server, or nil for silence. It also gets the time since that install.
func playDesk(t *testing.T, o Options, answer func(q Question, since time.Duration) *Status) *desk {
	members := []Member{{Name: "a", Presence: Alive, Up: true}, {Name: "b", Presence: Alive, Up: true}, {Name: "c", Presence: Alive, Up: true}, {Name: "db"}}
	d := &desk{Command: NewCommand(epoch, o, members, nil), now: epoch, asked: map[string]int{}}
	var installedAt time.Time
	for count := testutil.LoopLimit(t, 100_000); d.done == nil; d.now = d.now.Add(tick) {
		count()
		e := d.Tick(d.now)
		d.reports, d.done = append(d.reports, e.Reports...), e.Done
		for _, q := range e.Ask {
			d.asked[q.Server]++
			r := Reply{Status: &healthy, Refusal: is(Unreachable, "timeout")}
			if !installedAt.IsZero() {
				r.Status = answer(q, d.now.Sub(installedAt))
			}
			d.Replied(d.now, q, r)
		}
		if e.Sign != nil {
			d.Signed(releaseOf(2).Stamp, nil)
		}
		for _, start := range e.Start {
			if start.IsUndo {
				return d
			}
			d.Finished(d.now, start.Server, ok)
			if start.Server == "c" {
				installedAt = d.now
			}
		}
		if d.now.Sub(epoch) > time.Hour {
			t.Fatal("stuck")
		}
	}
	return d
}

func TestOnlyTheFirstServerIsAskedEachTime(t *testing.T) {
	d := playDesk(t, defaultOptions(), func(Question, time.Duration) *Status { return &healthy })
	want(t, "the questions", d.asked, map[string]int{"a": 5, "b": 3, "c": 3})
	want(t, "the reports", d.reports, []Report{{Server: "a", Outcome: OK}, {Server: "b", Outcome: OK}, {Server: "c", Outcome: OK}})
}

func relapseOf(server string, o Outcome, detail string) Report {
	return Report{Server: server, Outcome: o, Detail: DetailRelapse + detail, Cause: FullCause{BrokeLate: true}}
}

func TestLastLookFindsARelapse(t *testing.T) {
	stamp := releaseOf(2).Stamp
	for _, c := range []struct {
		status            *Status
		waitHealthy, took time.Duration
		want              Result
	}{
		{nil, sec, contactTimeout, is(Unknown, "timeout")},
		{&Status{Health: Serving}, sec, 0, is(Unknown, detailReplaced)},
		{&Status{Health: Down, Installed: stamp, Problem: "x"}, sec, 0, is(Unhealthy, "x")},
		{&Status{Health: Serving, Installed: stamp, Lapsed: true}, sec, 0, is(Unhealthy, "its service was down for a while")},
		{&Status{Health: Drained, Installed: stamp, Lapsed: true}, 5 * time.Minute, 5 * time.Minute, is(Unhealthy, "it is drained")},
	} {
		o := defaultOptions()
		o.WaitHealthy = c.waitHealthy
		d := playDesk(t, o, func(q Question, _ time.Duration) *Status {
			if q.Server == "b" {
				return c.status
			}
			return &healthy
		})
		want(t, "the reports", d.reports[3:], []Report{relapseOf("b", c.want.Outcome, c.want.Detail)})
		want(t, "the wait", d.now.Sub(epoch).Truncate(10*sec), c.took)
	}
}

func TestSlowLastLookIsRepeated(t *testing.T) {
	for dies, reports := range map[bool][]Report{true: {relapseOf("a", Unknown, detailReplaced)}, false: {}} {
		d := playDesk(t, defaultOptions(), func(q Question, since time.Duration) *Status {
			switch {
			case q.Server == "b" && q.PassAgeMax < 8*sec:
				return nil
			case q.Server == "a" && since > sec && dies:
				return new(Status)
			}
			return &healthy
		})
		want(t, "the reports", d.reports[3:], reports)
	}
}

func TestCommitDoesNotWaitForAHungDisk(t *testing.T) {
	d := playDesk(t, defaultOptions(), func(q Question, _ time.Duration) *Status {
		status := healthy
		status.Stored = q.Server != "b"
		if q.Server == "c" && q.Commit {
			status.Highest = releaseOf(3).Stamp
		}
		return &status
	})
	want(t, "the reports", d.reports[3:], []Report{
		relapseOf("b", Unknown, "it has not stored the record yet"), relapseOf("c", Unknown, detailSuperseded),
	})
}

func TestTimeoutIncludesTheWaitForATurn(t *testing.T) {
	targets, random := map[string]*target{"a": {}}, rand.New(rand.NewPCG(1, 2))
	for timeout, left := range map[time.Duration]time.Duration{0: 0, time.Minute: 50 * sec, 5 * sec: time.Millisecond} {
		r := newRollout([]string{"a"}, Options{Batch: 1, Timeout: timeout})
		want(t, "the first start", r.next(epoch, targets), []Start{{Server: "a", Timeout: timeout}})
		want(t, "a retry", r.retry(epoch, "a", random), true)
		want(t, "during the pause", r.next(epoch, targets), nil)
		want(t, "the second start", r.next(epoch.Add(10*sec), targets), []Start{{Server: "a", Timeout: left}})
	}
}

func TestOwnListOverridesWhatServersReport(t *testing.T) {
	statuses := []*Status{{Failed: []string{"a", "b"}}, {Reserves: []string{"b"}}}
	want(t, "the servers", Unlisted(map[string]Member{"a": {}}, statuses), map[string]Member{"b": {Name: "b", Presence: HasFailed}})
}

func TestServiceThatStartsAfterItsAgentGetsTime(t *testing.T) {
	stamp := releaseOf(2).Stamp
	for startsAfter, relapses := range map[time.Duration]int{30 * sec: 0, time.Hour: 1} {
		d := playDesk(t, defaultOptions(), func(q Question, since time.Duration) *Status {
			if q.Server == "b" && since < startsAfter {
				return &Status{Health: Down, Starting: true, Installed: stamp}
			}
			return &healthy
		})
		want(t, "the relapses", len(d.reports[3:]), relapses)
		want(t, "the wait", d.now.Sub(epoch).Truncate(10*sec), min(startsAfter, contactTimeout))
	}
}

func TestCommitNeedsAServerThatHasItsRecord(t *testing.T) {
	d := playDesk(t, defaultOptions(), func(Question, time.Duration) *Status {
		status := healthy
		status.Wanted = releaseOf(1).Stamp
		return &status
	})
	want(t, "the problem", d.done.Problem, "no server confirmed the commit")
}
