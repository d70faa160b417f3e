package applied

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/rpc"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

var (
	names    = []string{"x"}
	done     = valuetable.Use{State: valuetable.UseApplied, Names: names}
	applying = valuetable.Use{State: valuetable.UseApplying, Reason: "busy", Names: names}
	failed   = valuetable.Use{State: valuetable.UseFailed, Reason: "bad\x1b", Names: names}
	unknown  = valuetable.Use{State: valuetable.UseUnknown, Reason: "older"}
	silent   = valuetable.Use{State: valuetable.UseSilent, Reason: "not responding"}
	absent   = valuetable.Use{State: valuetable.UseAbsent, Reason: "failed"}

	strict = Question{
		Texts: map[string]string{"x": "on"}, Required: names,
		IsStrict: true, Timeout: DefaultTimeout, BusyTimeout: DefaultBusyTimeout,
	}
)

// fakeAgent has x=on, and the member b, whose use changes once. Until then, it returns err.
type fakeAgent struct {
	first, later valuetable.Use
	changesAt    time.Time
	err          error
	asked        map[string]bool
}

func (*fakeAgent) Values(context.Context, string) (map[string]rpc.Value, error) {
	return map[string]rpc.Value{"x": {Value: "on"}}, nil
}

func (a *fakeAgent) ValueUses(_ context.Context, _ map[string]string, members []string) (rpc.ValueUses, error) {
	for _, m := range members {
		a.asked[m] = true
	}
	if time.Now().Before(a.changesAt) {
		return rpc.ValueUses{"b": a.first}, a.err
	}
	return rpc.ValueUses{"b": a.later}, nil
}

func TestWaitEndsWithTheOutcomeOfEachMember(t *testing.T) {
	const second = time.Second
	lenient, limited := strict, strict
	lenient.IsStrict = false
	limited.BusyTimeout = 0
	computed := valuetable.Use{State: valuetable.UseApplying, Reason: "a value"}
	for name, c := range map[string]struct {
		q            Question
		first, later valuetable.Use
		after        time.Duration
		err          error

		takes     time.Duration
		isApplied bool
		line      string // besides that of a
	}{
		"a script":          {Question{}, applying, done, second, nil, 0, false, "Not yet applied by b: busy; serf values -applied shows the outcome"},
		"a failure":         {lenient, failed, done, second, nil, 0, false, `Not applied by b: bad\x1b`},
		"a lasting failure": {strict, failed, failed, 0, nil, 10 * second, false, `Not applied by b: bad\x1b`},
		"an older agent":    {lenient, unknown, unknown, 0, nil, 0, false, "Not known for b: older"},
		"with the flag":     {strict, unknown, unknown, 0, nil, 10 * second, false, "Not known for b: older"},
		"a dead primary":    {strict, silent, absent, 22 * second, nil, 22 * second, true, "Members that may still use previous values: b (failed)"},
		"a doubtful view":   {strict, silent, absent, 22 * second, &rpc.RemoteError{}, 22 * second, true, "Members that may still use previous values: b (failed)"},
		"a chosen timeout":  {limited, silent, absent, 22 * second, nil, 10 * second, false, "Members that may still use previous values: b (not responding)"},
		"a blocked port":    {strict, silent, silent, 0, nil, time.Minute, false, "Members that may still use previous values: b (not responding)"},
		"a lost connection": {strict, failed, done, second, rpc.ErrClosed, pollInterval, false, `Not applied by b: bad\x1b`},
		"a stopped agent":   {strict, computed, absent, second, nil, 10 * second, false, "Not applied by b: its agent stopped reporting first (failed)"},
		"a forgetful agent": {strict, failed, valuetable.Use{}, second, nil, 10 * second, false, "Not applied by b: its agent no longer reports on the program that lacked the values"},
		"another name":      {strict, computed, valuetable.Use{}, second, nil, second, true, ""},
		"an unknown state":  {strict, applying, valuetable.Use{State: "later", Reason: "why", Names: names}, second, nil, 10 * second, false, "Not applied by b: why"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				agent := &fakeAgent{c.first, c.later, began.Add(c.after), c.err, map[string]bool{}}
				o := c.q.AfterWrite(t.Context(), agent, rpc.ValueResult{Uses: rpc.ValueUses{"a": done, "b": c.first}})
				testutil.Want(t, "the time", time.Since(began), c.takes)
				testutil.Want(t, "applied", o.IsApplied(), c.isApplied)
				want := slices.DeleteFunc([]string{"Applied by: a", c.line}, func(line string) bool { return line == "" })
				testutil.WantList(t, "lines", o.Lines(), want...)
				testutil.Want(t, "a was asked again", agent.asked["a"], false)
			})
		})
	}
}

func TestUnusedValueNeedsNoFurtherRequest(t *testing.T) {
	q := strict
	q.IsStrict = false
	uses := rpc.ValueUses{"older": unknown, "dead": absent, "frozen": silent}
	o := q.AfterWrite(t.Context(), nil, rpc.ValueResult{Uses: maps.Clone(uses)})
	testutil.WantList(t, "lines", o.Lines(),
		"Members that may still use previous values: frozen (not responding), dead (failed)")
	testutil.WantEqual(t, "the uses", o.Uses, uses)
}

func TestFlagAsksTheMembersThatAWriteHasOmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rpc.ValueResult{Unasked: 1, Uses: rpc.ValueUses{"a": done}}
		agent := &fakeAgent{later: failed, asked: map[string]bool{}}
		testutil.Want(t, "applied without b", strict.AfterWrite(t.Context(), agent, r).IsApplied(), false)

		agent.changesAt, agent.err = time.Now().Add(time.Hour), errors.New("cut off")
		o := strict.AfterWrite(t.Context(), agent, r)
		testutil.Want(t, "applied after an error", o.IsApplied(), false)
		testutil.WantList(t, "lines", o.Lines(), "Applied by: a", "The other members could not be asked: cut off")
	})
}

func TestInterruptedWaitKeepsItsOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		q := strict
		q.OnWait = func(members []string) {
			testutil.WantList(t, "awaited members", members, "b")
			cancel()
		}
		o := q.AfterWrite(ctx, nil, rpc.ValueResult{Uses: rpc.ValueUses{"a": done, "b": applying}})
		testutil.WantEqual(t, "the uses", o.Uses, rpc.ValueUses{"a": done, "b": applying})
	})
}

func TestMemberThatRepliesLateCountsAsHavingTheChange(t *testing.T) {
	for later, want := range map[*valuetable.Use][]string{&done: {"c"}, &absent: {"b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			r := rpc.ValueResult{Members: 1, Unreached: []string{"b", "c"}, Uses: rpc.ValueUses{"b": silent, "c": absent}}
			agent := &fakeAgent{later: *later, asked: map[string]bool{}}
			r = strict.AfterWrite(t.Context(), agent, r).Update(r)
			testutil.WantList(t, "the unreached members", r.Unreached, want...)
			testutil.Want(t, "members that have the change", r.Members, 3-len(want))
		})
	}
}
