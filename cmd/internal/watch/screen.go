package watch

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

const (
	// drawInterval is the shortest time between two changes of the screen.
	drawInterval = 500 * time.Millisecond
	// idleInterval is the longest. It is longer than the default interval of the polls, so that an
	// idle view wakes only for those.
	idleInterval = 1100 * time.Millisecond
)

// pacer decides when to draw.
type pacer struct {
	timer     *time.Timer
	drawnAt   time.Time
	isPending bool // the timer is set for an update
}

// noteDraw sets the timer for the ages in the view, which change without an update.
func (p *pacer) noteDraw() {
	p.drawnAt, p.isPending = time.Now(), false
	p.timer.Reset(idleInterval)
}

// noteUpdate reports whether to draw immediately, and otherwise sets the timer. Only a snapshot is
// drawn immediately, because other updates usually have more to follow.
func (p *pacer) noteUpdate(isSnapshot bool) (isDue bool) {
	if isSnapshot && time.Since(p.drawnAt) >= drawInterval {
		return true
	}
	if !p.isPending {
		p.isPending = true
		p.timer.Reset(drawInterval)
	}
	return false
}

// SignalError is a signal that ended the view.
type SignalError struct{ Signal os.Signal }

func (e SignalError) Error() string { return fmt.Sprintf("terminated by signal: %v", e.Signal) }

// Screen shows the cluster on a terminal until the user quits or ctx ends. It returns a SignalError
// if another signal than Ctrl-C ended it. It closes client.
func Screen(ctx context.Context, client *rpc.Client, t *Terminal, o Options) error {
	v, err := newView(ctx, client, o)
	if err != nil {
		return err
	}
	v.feed.panicked = t.leave
	defer v.start(ctx, true)()
	t.enter()
	defer t.leave()
	v.state.footer = t.quitKey() + " quit"
	for _, key := range slices.Sorted(maps.Keys(o.Tags)) {
		v.state.footer += " · -tag " + display.Printable(key+"="+o.Tags[key])
	}
	return v.show(ctx, t)
}

// show draws the state and handles keys and signals.
func (v *view) show(ctx context.Context, t *Terminal) error {
	pace := pacer{timer: time.NewTimer(idleInterval)}
	defer pace.timer.Stop()
	draw := func() error {
		pace.noteDraw()
		window := t.size()
		return t.draw(window, v.state.draw(window, time.Now()))
	}
	err := draw()
	for err == nil {
		select {
		case update := <-v.feed.updates:
			polledAt := v.state.at
			update(&v.state)
			if pace.noteUpdate(!v.state.at.Equal(polledAt)) {
				err = draw()
			}
		case err := <-v.feed.rejected:
			return err
		case <-ctx.Done():
			return nil
		case <-pace.timer.C:
			err = draw()
		case key := <-t.keys:
			switch key {
			case 'q', 'Q', ctrlC, ctrlD:
				return nil
			case ctrlL:
				t.forget()
				err = draw()
			}
		case s := <-t.signals:
			switch s {
			case os.Interrupt:
				return nil
			case resized:
				err = draw()
			case suspended:
				t.leave()
				suspend()
				t.enter()
				err = draw()
			case quit:
				t.leave()
				dumpAndExit()
			default:
				return SignalError{s}
			}
		}
	}
	return err
}
