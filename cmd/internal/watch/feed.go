package watch

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"serf/agent/rpc"
)

const (
	// retryMin and retryMax limit the time between attempts to connect again, which doubles.
	retryMin, retryMax = 500 * time.Millisecond, 10 * time.Second
	// loadFactor limits the load of a large cluster: the interval is at least so many times as long
	// as the agent takes to list its members.
	loadFactor = 20
	// loadWaitMax limits that, because a process stall on either side also makes a list take long.
	loadWaitMax = 10 * time.Second
)

// feed reads members and events from an agent, and connects again when the connection is lost.
type feed struct {
	Options
	updates  chan func(*state) // for the goroutine that owns the state
	rejected chan error        // the agent does not accept this client any more
	panicked func()            // is called before a panic of this goroutine ends the process
}

// session is a connection to the agent with its first replies.
type session struct {
	client  *rpc.Client
	streams []*rpc.Stream
	reply   snapshot
	// generation is what the agent reported before it sent its last members. It is valid only for
	// this connection, because an agent that has restarted uses the same generations again.
	generation string
}

// newSession asks the agent for everything that the view needs. After an error it closes client.
func newSession(ctx context.Context, client *rpc.Client) (*session, error) {
	s := &session{client: client}
	err := s.subscribe(ctx)
	if err == nil {
		s.reply, err = s.load(ctx)
	}
	if err != nil {
		_ = client.Close()
		return nil, err
	}
	return s, nil
}

// subscribe opens the event streams. Agents that do not record what they send reject that filter.
func (s *session) subscribe(ctx context.Context) error {
	events, err := s.client.Stream(ctx, "user,query")
	if err != nil {
		return err
	}
	s.streams = append(s.streams, events)
	for _, filter := range []string{"sent", "value"} {
		if records, err := s.client.Stream(ctx, filter); err == nil {
			s.streams = append(s.streams, records)
		} else if !errors.As(err, new(*rpc.RemoteError)) {
			return err
		}
	}
	return nil
}

// load returns what the agent knows now. It omits the members if they are those of the last call.
func (s *session) load(ctx context.Context) (n snapshot, err error) {
	stats, err := s.client.Stats(ctx)
	if err != nil {
		return n, err
	}
	generation := stats["view"]["generation"] // HashiCorp Serf has none
	n.isUnchanged = generation != "" && generation == s.generation
	if !n.isUnchanged {
		if n.members, err = s.client.Known(ctx, rpc.Selection{}); err != nil {
			return n, err
		}
		if n.failures, err = loadCauses(ctx, s.client, stats, n.members); err != nil {
			return n, err
		}
		s.generation = generation
		// The rating must not be older than the failures that an isolation has caused.
		stats, err = s.client.Stats(ctx)
	}
	n.at, n.agent, n.health = time.Now(), stats["agent"]["name"], stats["serf"]["health_score"]
	n.quality = stats["view"]["state"]
	n.verdict = verdict{stats["view"]["verdict"], stats["view"]["verdict_text"], stats["view"]["verdict_remedy"]}
	return n, err
}

// run follows the agent until ctx ends or the agent rejects the client.
func (f *feed) run(ctx context.Context, s *session) {
	defer f.guard()
	for s != nil {
		err := f.follow(ctx, s)
		s = f.reconnect(ctx, err)
	}
}

// guard must be deferred by each goroutine of the feed. It calls panicked before a panic ends the
// process.
func (f *feed) guard() {
	if r := recover(); r != nil {
		f.panicked()
		panic(r)
	}
}

// reconnect connects again after err. It returns nil if ctx ends or the agent rejects the client.
func (f *feed) reconnect(ctx context.Context, err error) *session {
	for retry := retryMin; ; retry = min(2*retry, retryMax) {
		why := reason(err)
		f.send(ctx, func(s *state) { s.disconnected(time.Now(), why) })
		select {
		case <-time.After(retry):
		case <-ctx.Done():
			return nil
		}
		var client *rpc.Client
		if client, err = f.Connect(ctx); err == nil {
			var s *session
			if s, err = newSession(ctx, client); err == nil {
				return s
			}
		}
		if remote, isRemote := errors.AsType[*rpc.RemoteError](err); isRemote && remote.IsFinal() {
			f.rejected <- err
			return nil
		}
	}
}

// follow sends updates until the connection ends, and closes it.
func (f *feed) follow(ctx context.Context, s *session) error {
	var events sync.WaitGroup
	defer events.Wait()
	defer s.client.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, stream := range s.streams {
		events.Go(func() {
			defer f.guard()
			cancel(f.followEvents(ctx, stream))
		})
	}
	wait := f.Interval
	for next := s.reply; ; {
		latest := next // the other goroutine reads it while this one continues
		f.send(ctx, func(s *state) { s.update(latest) })
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		began := time.Now()
		f.send(ctx, func(s *state) { s.asked = began })
		var err error
		if next, err = s.load(ctx); err != nil {
			return err
		}
		wait = waitAfter(time.Since(began), f.Interval)
	}
}

// waitAfter returns the time until the next list of members, after one that took the given time.
func waitAfter(took, interval time.Duration) time.Duration {
	return max(interval, min(loadFactor*took, loadWaitMax))
}

// loadHistory sends the changes before the start.
func (f *feed) loadHistory(ctx context.Context, client *rpc.Client) {
	defer f.guard()
	readHistory(ctx, client, f.Options, func(list []record) {
		f.send(ctx, func(s *state) { s.remember(list) })
	})
}

func (f *feed) followEvents(ctx context.Context, events *rpc.Stream) error {
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return err
		}
		f.send(ctx, func(s *state) { s.event(time.Now(), e) })
	}
}

func (f *feed) send(ctx context.Context, update func(*state)) {
	select {
	case f.updates <- update:
	case <-ctx.Done():
	}
}

// reason returns why a connection failed, without the address.
func reason(err error) string {
	call, ok := errors.AsType[*os.SyscallError](err)
	switch {
	case ok:
		return call.Err.Error()
	case errors.Is(err, rpc.ErrClosed):
		return "closed by the agent"
	case errors.Is(err, context.DeadlineExceeded):
		return "no response"
	}
	return err.Error()
}
