package watch

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"serf/agent/rpc"
	"serf/cmd/serf/internal/display"
)

// drawInterval is the time between two changes of the screen.
const drawInterval = 500 * time.Millisecond

// SignalError is a signal that ended the view.
type SignalError struct{ Signal os.Signal }

func (e SignalError) Error() string { return fmt.Sprintf("ended by signal: %v", e.Signal) }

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
	ticker := time.NewTicker(drawInterval)
	defer ticker.Stop()
	draw := func() error {
		window := t.size()
		return t.draw(window, v.state.draw(window, time.Now()))
	}
	err := draw()
	for err == nil {
		select {
		case update := <-v.feed.updates:
			update(&v.state)
		case err := <-v.feed.rejected:
			return err
		case <-ctx.Done():
			return nil
		case <-ticker.C:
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
