package render

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/agent/internal/serverlist"
	"serf/agent/journal"
)

// stopTimeout limits the wait for work in progress. It is long enough to kill a reload command.
const stopTimeout = 10 * time.Second

// Run keeps the file o.Out current until ctx ends. It returns an error if its start fails, and
// retries whatever fails later. Without o.Out, it prints the text once and runs no reload.
//
// If work is hung after ctx has ended, Run returns an error, and the process should exit.
func Run(ctx context.Context, o Options) error {
	result := make(chan error, 1)
	go func() { result <- run(ctx, o, defaultTiming) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	// A context cannot interrupt a read from a pipe or a hung disk, a loop in the template, or a
	// reload command that this user may not kill.
	select {
	case err := <-result:
		return err
	case <-time.After(stopTimeout):
		return fmt.Errorf("cannot stop within %v: a file, the template or the reload command is hung", stopTimeout)
	}
}

func run(ctx context.Context, o Options, t timing) error {
	r, err := newRenderer(o, t)
	if err != nil {
		return err
	}
	s, err := newSource(o)
	if err != nil {
		return err
	}
	defer s.close()
	first := s.poll(ctx)
	if isRejection(first.err) {
		return first.err
	}
	if o.Out != "" {
		return newKeeper(o, t, r, first).run(ctx, s)
	}

	if first.err != nil {
		return first.err
	}
	if o.Reload != "" {
		r.log.printf(levelWarn, "-reload is not run without -out")
	}
	first.view.Unanswered = false // otherwise all servers would be checked, one after another
	samples, _ := r.update(time.Now(), first.view)
	for _, sample := range samples {
		r.reportSample(sample, newChecker(r.checks, t).attempt(ctx, sample))
	}
	if r.err != nil {
		return r.err
	}
	_, err = o.Stdout.Write(r.page.text)
	return err
}

// renderer turns views into the text of the file, and logs the reasons.
type renderer struct {
	checks checks
	layout *layout
	state  *state
	log    *reporter

	isCheckWrong map[string]bool // by service: it has failed at the latest sample

	input   lists // of the last execution of the template; nil if that is outdated
	page    *page // its result; nil after an error
	err     error
	badTags map[badTag]bool // those that have been logged
}

func newRenderer(o Options, t timing) (*renderer, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	c, err := parseChecks(o.Checks)
	if err != nil {
		return nil, err
	}
	l, err := readLayout(o.Template, c)
	if err != nil {
		return nil, err
	}
	log := &reporter{w: o.Stderr, remind: t.remind, problems: map[string]*problem{}}
	return &renderer{checks: c, layout: l, state: newState(c, o.Tags), log: log, isCheckWrong: map[string]bool{}}, nil
}

// update applies the rule. It returns the servers to check, and whether a decision has changed.
func (r *renderer) update(now time.Time, v serverlist.View) (targets []target, changed bool) {
	input := lists{}
	logChanges := func(key string, result serverlist.Result) {
		for _, c := range result.Changes {
			r.log.change(key, c)
			changed = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.state.Services)) {
		l, view := r.state.Services[name], v
		// With a check that fails anyway, a few lost packets would take out servers that work.
		view.Unanswered = v.Unanswered && !r.isCheckWrong[name]
		result := l.Update(now, view)
		logChanges(name, result)
		input[name] = list{servers: l.Last, isReady: l.Ready, isKept: len(result.Listed) == 0}
		for _, s := range result.Check {
			targets = append(targets, target{name, s.Name, s.Addr, false})
		}
		// A local server that gets sick during a cut must not make the check count as wrong.
		if s := result.Sample; s != nil && !view.Unanswered {
			targets = append(targets, target{name, s.Name, s.Addr, true})
		} else {
			r.log.drop("check " + name)
		}
	}
	if r.layout.usesMembers {
		result := r.state.Hosts.Update(now, v)
		logChanges(membersKey, result)
		input[membersKey] = list{servers: result.Listed, isReady: r.state.Hosts.Ready}
	} else {
		r.state.Hosts = serverlist.Hosts{}
	}
	if r.input == nil || !maps.EqualFunc(input, r.input, list.equal) {
		r.fill(input)
	}
	return targets, changed
}

func (r *renderer) fill(input lists) {
	r.input = input
	r.page, r.err = r.layout.fill(input)
	if r.err != nil {
		return
	}
	for bad := range r.page.badTags {
		if !r.badTags[bad] {
			r.log.printf(levelWarn, "invalid tag replaced by its default: %s has %s=%q",
				journal.QuoteUnprintable(bad.member), journal.QuoteUnprintable(bad.key), bad.value)
		}
	}
	r.badTags = r.page.badTags
	for name := range r.checks {
		var err error
		if r.page.kept[name] {
			err = fmt.Errorf("the service %q has no server left, and keeps its previous list", name)
		}
		r.log.set("list "+name, levelErr, err)
	}
}

// reportSample warns about a wrong check while that does no harm yet.
func (r *renderer) reportSample(t target, failure error) {
	r.isCheckWrong[t.service] = failure != nil
	r.log.set("check "+t.service, levelWarn, wrap(failure,
		"-check fails for the announced server %s of %q, which would be removed if an agent failed",
		journal.QuoteUnprintable(t.member), t.service))
}
