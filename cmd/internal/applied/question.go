// Package applied decides for "serf values" whether the members have applied values.
//
// Start with [Question]. An agent only reports the present state, so the command waits, and asks
// only the members that are still outstanding. outcome.go has the verdict and its lines.
package applied

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"serf/agent/rpc"
	"serf/membership/valuetable"
)

const (
	// DefaultTimeout is the Question.Timeout of a user who has not chosen one.
	DefaultTimeout = 10 * time.Second
	// DefaultBusyTimeout is the Question.BusyTimeout of that user. The former primary has often
	// just died, and is silent until it counts as failed.
	DefaultBusyTimeout = time.Minute
	// pollInterval is the time between two requests to the members that are still awaited. Most
	// reloads end within usualReload, after which slowPollInterval spares the members.
	pollInterval, slowPollInterval = 50 * time.Millisecond, 250 * time.Millisecond
	usualReload                    = 3 * time.Second
)

// Agent is the agent of the command. It is implemented by *rpc.Client.
type Agent interface {
	Values(ctx context.Context, name string) (map[string]rpc.Value, error)
	ValueUses(ctx context.Context, texts map[string]string, members []string) (rpc.ValueUses, error)
}

// Question asks whether values are applied. The zero value does not wait.
type Question struct {
	// Texts has the change by name. If it is empty, the question is about all current values.
	Texts map[string]string
	// Required are the names that a member must use. A misspelt host must not pass because its port
	// is used.
	Required []string
	// IsStrict is -applied. Without it, only first attempts are awaited, so that a broken handler
	// does not delay each change.
	IsStrict bool
	// Timeout limits the wait. With IsStrict, a longer BusyTimeout extends it while a member is
	// still at its first attempt, or is silent.
	Timeout, BusyTimeout time.Duration
	// OnWait, unless nil, gets the sorted members when the wait begins.
	OnWait func(members []string)
}

// Ask asks all members, and waits for them. When ctx ends during the wait, it returns the outcome
// so far.
func (q Question) Ask(ctx context.Context, agent Agent) (Outcome, error) {
	uses, err := agent.ValueUses(ctx, q.Texts, nil)
	if err != nil {
		return Outcome{}, err
	}
	o := Outcome{Uses: uses, question: q}
	o.await(ctx, agent)
	return o, nil
}

// AfterWrite is Ask for a write of q.Texts, whose result has the first replies.
func (q Question) AfterWrite(ctx context.Context, agent Agent, r rpc.ValueResult) Outcome {
	o := Outcome{Uses: maps.Clone(r.Uses), IsReplaced: r.Replaced, question: q}
	if len(r.Uses) == 0 { // only an agent of de4735e3 has unreached members then
		o.unreached = r.Unreached
	}
	if r.Unasked > 0 && q.IsStrict {
		var all rpc.ValueUses
		if all, o.err = agent.ValueUses(ctx, q.Texts, nil); o.err == nil {
			o.Uses = all
		}
	}
	o.await(ctx, agent)
	if o.IsReplaced {
		// It no longer matters which members have applied the change.
		maps.DeleteFunc(o.Uses, func(_ string, u valuetable.Use) bool { return !isAway(u) })
	}
	return o
}

// await updates o until no member is awaited, the time is up, or the change has been replaced.
func (o *Outcome) await(ctx context.Context, agent Agent) {
	onWait := o.question.OnWait
	for began := time.Now(); !o.IsReplaced; {
		awaited, timeout := o.awaited()
		if time.Since(began) >= timeout {
			return
		}
		if onWait != nil {
			onWait(awaited)
			onWait = nil
		}
		interval := pollInterval
		if time.Since(began) >= usualReload {
			interval = slowPollInterval
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
		err := o.askAgain(ctx, agent, awaited)
		// An agent rejects the request while it doubts its view, as after several hosts have died.
		if _, isRejected := errors.AsType[*rpc.RemoteError](err); err != nil && !isRejected {
			return
		}
	}
}

// awaited returns the sorted members to ask again, and the timeout for them. That is 0 if there are
// none.
func (o *Outcome) awaited() (members []string, timeout time.Duration) {
	q := o.question
	for member, u := range o.Uses {
		isApplying := u.State == valuetable.UseApplying
		if isApplying || (q.IsStrict && u.IsOutstanding()) {
			members = append(members, member)
			timeout = max(timeout, q.Timeout)
		}
		if q.IsStrict && (isApplying || u.State == valuetable.UseSilent) {
			timeout = max(timeout, q.BusyTimeout)
		}
	}
	slices.Sort(members)
	return members, timeout
}

// askAgain updates the uses of members. After an error, o is unchanged.
func (o *Outcome) askAgain(ctx context.Context, agent Agent, members []string) error {
	latest, err := agent.ValueUses(ctx, o.question.Texts, members)
	if err != nil {
		return err
	}
	if len(o.question.Texts) > 0 {
		current, err := agent.Values(ctx, "")
		if err != nil {
			return err
		}
		for name, text := range o.question.Texts {
			o.IsReplaced = o.IsReplaced || current[name].Value != text
		}
	}
	for _, member := range members {
		o.Uses[member] = follow(o.Uses[member], latest[member])
		if o.Uses[member].State == "" {
			delete(o.Uses, member)
		}
	}
	return nil
}

// follow returns the use of an outstanding member after its latest reply. A member that has
// reported a program without the values stays outstanding until it reports that program again,
// because nginx serves the former primary even if its agent stops or restarts.
func follow(earlier, latest valuetable.Use) valuetable.Use {
	hasLacked := earlier.State == valuetable.UseApplying || earlier.State == valuetable.UseFailed
	lacking := valuetable.Use{State: valuetable.UseFailed, Names: earlier.Names}
	switch {
	case hasLacked && isAway(latest):
		lacking.Reason = "its agent stopped reporting first (" + latest.Reason + ")"
	case hasLacked && usesNames(earlier) && !usesNames(latest):
		lacking.Reason = "its agent no longer reports on the program that lacked the values"
	default:
		return latest
	}
	return lacking
}

func usesNames(u valuetable.Use) bool { return len(u.Names) > 0 }

func isAway(u valuetable.Use) bool {
	return u.State == valuetable.UseAbsent || u.State == valuetable.UseSilent
}
