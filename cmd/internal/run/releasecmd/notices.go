package releasecmd

import (
	"context"
	"sync"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// noticesMax limits the notices in progress, so that silent servers leave room for other questions.
const noticesMax = 16

// notifier tells the servers that a command is at work, which renews their leases. It has its own
// goroutine: a release must survive a reader of its output that pauses for minutes.
type notifier struct {
	caller  *caller.Caller
	service string
	// replied is called with each status that reports a stop. It must not block.
	replied func(*release.Status)
	changed chan struct{} // has room for one signal

	mu      sync.Mutex
	notice  *release.Notice // nil before the first install
	servers []string
}

func newNotifier(c *caller.Caller, service string, replied func(*release.Status)) *notifier {
	return &notifier{caller: c, service: service, replied: replied, changed: make(chan struct{}, 1)}
}

func (n *notifier) setMembers(members []release.Member) {
	var servers []string
	for _, m := range members {
		if m.Presence == release.Alive {
			servers = append(servers, m.Name)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.servers = servers
}

// set replaces the notice, and has it sent soon if it has changed.
func (n *notifier) set(notice release.Notice) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.notice != nil && *n.notice == notice {
		return
	}
	n.notice = &notice
	select {
	case n.changed <- struct{}{}:
	default:
	}
}

// run sends the notice until ctx ends.
func (n *notifier) run(ctx context.Context) {
	for ctx.Err() == nil {
		next := time.After(release.NoticeInterval)
		n.send(ctx)
		select {
		case <-next:
		case <-n.changed:
		case <-ctx.Done():
		}
	}
}

// sendLast sends the notice once more, also if ctx has ended. Otherwise "serf release -list" would
// show the release as in progress for another minute.
func (n *notifier) sendLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runcmd.LastPollTimeout)
	defer cancel()
	n.send(ctx)
}

func (n *notifier) send(ctx context.Context) {
	n.mu.Lock()
	notice, servers := n.notice, n.servers
	n.mu.Unlock()
	if notice == nil {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	room := make(caller.Semaphore, noticesMax)
	for _, name := range servers {
		entered := room.Enter(ctx)
		if !entered {
			return
		}
		wg.Go(func() {
			defer room.Leave()
			q := wire.NewQuestion(n.service, release.Question{Server: name})
			q.Notice = notice
			answer, _ := n.caller.AskServer(ctx, q)
			if answer.Status != nil && answer.Status.Stopped.After(notice.Stamp) {
				n.replied(answer.Status)
			}
		})
	}
}
