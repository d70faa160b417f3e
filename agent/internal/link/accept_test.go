package link

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/memnet"
)

// withResponder is like withPair, but the server passes requests to respond.
func withResponder(t *testing.T, respond func(*Request), test func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{t: t, net: memnet.New(memnet.Config{})}
		p.server, p.client = p.newLink(1), p.newLink(2)
		go p.server.AcceptStreams(respond)
		test(t, p)
	})
}

// join is like pushPull, but can be called concurrently. The request has a user state of that size.
func (p *pair) join(bytes int) error {
	state := &swim.State{Join: true, User: make([]byte, bytes)}
	return p.client.Dial(p.t.Context(), Dial{To: addr(1), State: state, WantReply: true, Deadline: time.Now().Add(streamTimeout)}).Err
}

func TestConcurrentRepliesToJoinsAreBounded(t *testing.T) {
	const joins = 16
	for hasState, want := range map[bool]int64{false: encodingMax, true: joins} {
		var started atomic.Int64
		slowly := func(r *Request) {
			started.Add(1)
			time.Sleep(time.Second)
			r.Reply(r.State, nil)
		}
		withResponder(t, slowly, func(t *testing.T, p *pair) {
			p.server.cfg.KeepsBuffers = hasState
			var wg sync.WaitGroup
			errs := make([]error, joins)
			for i := range errs {
				wg.Go(func() { errs[i] = p.join(0) })
			}
			synctest.Wait()
			if got := started.Load(); got != want {
				t.Errorf("application has a state: %v: %d replies are being built, want %d", hasState, got, want)
			}
			wg.Wait()
			testutil.Require(t, errors.Join(errs...))
		})
	}
}

func TestJoinThatWaitsForATokenDelaysNoOtherRequest(t *testing.T) {
	respond := func(r *Request) {
		r.ReleaseMessage()
		r.Reply(new(swim.State), nil)
	}
	for _, bytes := range []int{0, largeBytes} {
		withResponder(t, respond, func(t *testing.T, p *pair) {
			for range encodingMax {
				p.server.streams.encoding <- struct{}{}
			}
			joined := make(chan error, 1)
			go func() { joined <- p.join(bytes) }()
			synctest.Wait()
			err := errors.Join(p.exchange(Dial{Body: ping}), p.exchange(Dial{Body: swim.AppendUserStream(nil, make([]byte, 40_000))}))
			if len(joined) > 0 {
				t.Errorf("a join with %d bytes has ended without a token", bytes)
			}
			<-p.server.streams.encoding
			testutil.Require(t, errors.Join(err, <-joined))
		})
	}
}

func TestJoinWithoutAReplyReturnsItsToken(t *testing.T) {
	for name, respond := range map[string]func(*Request){
		"ignored":    func(*Request) {},
		"not sealed": func(r *Request) { r.Reply(nil, nil) },
	} {
		withResponder(t, respond, func(t *testing.T, p *pair) {
			err := p.pushPull()
			if taken := len(p.server.streams.encoding); err == nil || taken != 0 {
				t.Errorf("%s: got %v and %d tokens in use, want an error and none", name, err, taken)
			}
		})
	}
}
