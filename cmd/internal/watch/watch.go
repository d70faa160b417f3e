// Package watch shows the members of a cluster and their changes as they happen.
//
// A feed asks the agent in the background and sends updates to the goroutine that called Screen or
// Lines. That goroutine owns the state. The method draw turns it into the lines of a window and
// uses neither the terminal nor the connection.
package watch

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// Options selects what is shown.
type Options struct {
	// Connect opens another connection to the agent. It must be safe for concurrent use.
	Connect func(context.Context) (*rpc.Client, error)
	// Addr is the address of the agent.
	Addr string
	// Interval is the time between two polls.
	Interval time.Duration
	// Tags are the filters of "serf members -tag".
	Tags map[string]string
}

// view is a state with the feed that changes it.
type view struct {
	state state
	feed  feed
	first *session
}

func newView(ctx context.Context, client *rpc.Client, o Options) (*view, error) {
	tags, err := newFilter(o.Tags)
	if err != nil {
		_ = client.Close()
		return nil, err
	}
	first, err := newSession(ctx, client)
	if err != nil {
		return nil, err
	}
	v := &view{
		state: state{filter: tags, addr: display.Printable(o.Addr)},
		feed:  feed{Options: o, updates: make(chan func(*state)), rejected: make(chan error, 1), panicked: func() {}},
		first: first,
	}
	v.state.update(first.reply)
	return v, nil
}

// start starts the feed, which begins with the changes before the start if history is set. The
// returned function ends it.
func (v *view) start(ctx context.Context, history bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	if history {
		running.Go(func() { v.feed.loadHistory(ctx, v.first.client) })
	}
	running.Go(func() { v.feed.run(ctx, v.first) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Lines prints a line for each change to w until ctx ends. Tabs separate the time, the kind of
// change, the name of the member or event, and its details. It also ends when w returns an error,
// which the caller must notice. It closes client.
func Lines(ctx context.Context, client *rpc.Client, w io.Writer, o Options) error {
	v, err := newView(ctx, client, o)
	if err != nil {
		return err
	}
	defer v.start(ctx, false)()
	written := true
	v.state.report = func(r record) {
		if written {
			_, err := fmt.Fprintln(w, r.tabbed())
			written = err == nil
		}
	}
	for written {
		select {
		case update := <-v.feed.updates:
			update(&v.state)
		case err := <-v.feed.rejected:
			return err
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// tabbed returns the record as one line for scripts. The cause of a failure has a line of its own,
// so that the tags remain the last column of all lines about members.
func (r record) tabbed() string {
	join := func(kind string, fields ...string) string {
		return strings.Join(append([]string{r.at.Format(time.RFC3339), kind, display.Printable(r.name)}, fields...), "\t")
	}
	if r.cause == "" {
		return join(r.kind, r.fields...)
	}
	return join(r.kind, r.fields...) + "\n" + join("cause", display.Printable(string(r.cause)), r.text)
}
