package render

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"
)

// keeper is the loop that keeps a file current.
type keeper struct {
	*renderer
	options  Options
	timing   timing
	checker  *checker
	reloader *reloader
	output   output

	reading    reading // the latest
	isOutdated bool    // the rule has new input
	hasStarted bool    // the stored servers have been checked
	isUnsaved  bool
	savedAt    time.Time
	status     string // as last reported
}

func newKeeper(o Options, t timing, r *renderer, first reading) *keeper {
	return &keeper{
		renderer: r, options: o, timing: t, reading: first, isOutdated: true,
		checker: newChecker(r.checks, t), reloader: newReloader(o, t), output: output{path: o.Out, timing: t},
	}
}

func (k *keeper) run(ctx context.Context, s *source) error {
	unlock, err := k.output.lock()
	if err != nil {
		return err
	}
	defer unlock()
	err = k.state.load(statePath(k.options.Out))
	if err != nil {
		k.log.printf(levelWarn, "ignoring the stored servers in %s: %v", statePath(k.options.Out), err)
	}

	var group sync.WaitGroup
	readings := make(chan reading)
	group.Go(func() { s.follow(ctx, k.timing.poll, readings) })
	if k.options.Reload != "" {
		group.Go(func() { k.reloader.serve(ctx) })
	}
	ticker := time.NewTicker(k.timing.tick)
	defer ticker.Stop()
	for ctx.Err() == nil {
		k.step(ctx, time.Now())
		k.await(ctx, readings, ticker.C)
	}
	k.save(time.Now())
	group.Wait()
	k.checker.group.Wait()
	return nil
}

// await takes input until the next step is due.
func (k *keeper) await(ctx context.Context, readings <-chan reading, ticks <-chan time.Time) {
	for {
		select {
		case o := <-k.checker.outcomes:
			k.record(o)
			continue // a thousand results share one step
		case k.reading = <-readings:
			k.isOutdated = true
		case err := <-k.reloader.results:
			k.log.set("reload", levelErr, wrap(err, "cannot reload"))
			if err == nil {
				k.log.printf(levelInfo, "reloaded")
			}
		case <-k.options.Reread:
			k.reread()
		case <-ticks:
		case <-ctx.Done():
		}
		return
	}
}

func (k *keeper) record(o outcome) {
	isCurrent := k.checker.accept(o)
	switch {
	case !isCurrent:
	case !o.isSample:
		changed := k.state.Services[o.service].Record(o.member, o.addr, o.failure)
		k.isOutdated = k.isOutdated || changed
	case o.failures == 1 && o.results > 1:
		// The check has passed before. The server's agent may be about to announce an outage.
	default:
		k.reportSample(o.target, o.failure)
	}
}

func (k *keeper) reread() {
	l, err := readLayout(k.options.Template, k.checks)
	if err != nil {
		k.log.drop("template") // each attempt of the user gets its own line
	}
	k.log.set("template", levelErr, wrap(err, "the previous template stays in use"))
	if err == nil {
		k.layout, k.input, k.output.current, k.isOutdated = l, nil, nil, true
		k.log.printf(levelInfo, "read the template %s again", k.options.Template)
	}
}

// step does all that is due.
func (k *keeper) step(ctx context.Context, now time.Time) {
	isHung := k.reading.view.Connection != 0 && now.Sub(k.reading.at) > k.timing.viewAge
	if isHung {
		k.reading = reading{err: fmt.Errorf("the agent has not responded within %v", k.timing.viewAge)}
		k.isOutdated = true
	}
	if k.isOutdated {
		k.reportAgent()
		targets, changed := k.update(now, k.reading.view)
		k.checker.follow(ctx, targets)
		k.isOutdated, k.isUnsaved = false, k.isUnsaved || changed
	}
	// The state is stored first. Otherwise a crash could bring back a server that was drained.
	if k.isUnsaved || now.Sub(k.savedAt) >= k.timing.store {
		k.save(now)
	}
	// Stored servers may have stopped long ago, so the first write waits for their checks.
	if k.hasStarted || k.checker.isSettled() {
		k.write(time.Now())
	}
	k.log.repeat(now)
	k.reportStatus()
}

func (k *keeper) reportAgent() {
	level := levelWarn
	if k.reading.view.Connection == 0 {
		level = levelErr
	}
	k.log.set("agent", level, k.reading.err)
}

func (k *keeper) save(now time.Time) {
	isBackingOff := k.log.problems["state"] != nil && now.Sub(k.savedAt) < k.timing.backoffMin
	if isBackingOff {
		return
	}
	err := k.state.save(statePath(k.options.Out))
	k.isUnsaved, k.savedAt = err != nil, now
	k.log.set("state", levelErr, wrap(err, "cannot store the known servers"))
}

func (k *keeper) write(now time.Time) {
	changed := false
	if k.page != nil {
		changed = k.output.update(now, k.page)
	}
	k.log.set("text", levelErr, wrap(k.err, "cannot update %s", k.options.Out))
	k.log.set("file", levelErr, wrap(k.output.err, "cannot write %s", k.options.Out))
	switch {
	case changed:
		if k.output.wasEdited {
			k.log.printf(levelWarn, "another program has changed or removed %s", k.options.Out)
		}
		k.log.printf(levelInfo, "wrote %s (%s)", k.options.Out, k.page.summary())
		k.isUnsaved = true // tags may have changed
		k.reloader.request()
	case !k.hasStarted:
		// The previous process may have exited between its write and its reload.
		if _, err := os.Stat(k.options.Out); err == nil {
			k.reloader.request()
		}
	}
	k.hasStarted = true
}

func (k *keeper) reportStatus() {
	status := "preparing " + k.options.Out
	if p := k.output.current; p != nil {
		status = fmt.Sprintf("keeping %s (%s)", k.options.Out, p.summary())
	}
	status = cmp.Or(k.log.summary(), status)
	if status != k.status && k.options.Status != nil {
		k.status = status
		k.options.Status(status)
	}
}
