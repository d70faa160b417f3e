package runlink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/keystore"
	"serf/agent/internal/link"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/memnet"
)

var here, there = netip.MustParseAddrPort("10.0.0.1:7946"), netip.MustParseAddrPort("10.0.0.2:7946")

// startStreams returns the Streams of a member whose name is its address.
func startStreams(t *testing.T, n *memnet.Network, addr netip.AddrPort) *Streams {
	e, err := n.Listen(addr)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = e.Close() })
	cfg := Config{Views: new(views.History), Log: journal.New(journal.Options{})}
	cfg.Views.Publish(&membership.View{Local: &membership.Member{Addr: addr}})
	cfg.Link = link.New(t.Context(), link.Config{
		Transport: e, Keys: keystore.Open(keystore.Config{}, nil), Views: cfg.Views, Log: cfg.Log,
		StreamTimeout: 10 * time.Second, NonMembersMax: 2 * acceptsMax,
	})
	cfg.NewQuery = func(context.Context) (eventbus.QueryMessage, error) {
		return eventbus.QueryMessage{Name: []byte("_serf_run"), SourceNode: []byte(addr.String())}, nil
	}
	r := NewStreams(t.Context(), cfg)
	go cfg.Link.AcceptStreams(func(in *link.Request) { r.Respond(in) })
	return r
}

func TestRequestsBeyondTheLimitAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, release := memnet.New(memnet.Config{}), make(chan struct{})
		client, server := startStreams(t, n, here), startStreams(t, n, there)
		server.Serve(func(_ context.Context, r Request) []byte {
			<-release
			return append(r.Body, r.Name...)
		})
		for range acceptsMax {
			go func() {
				if got, err := client.Exchange(t.Context(), there, []byte("from ")); err != nil || string(got) != "from "+here.String() {
					t.Errorf("got %q, %v", got, err)
				}
			}()
		}
		synctest.Wait()
		if _, err := client.Exchange(t.Context(), there, nil); err == nil || !strings.Contains(err.Error(), "too many") || server.Rejected() != 1 {
			t.Errorf("got %v, and %d rejected requests", err, server.Rejected())
		}
		close(release)
		synctest.Wait()
	})
}

// pair is two members. The server replies with the body of a request, after the delay that the
// body names.
type pair struct {
	t              *testing.T
	net            *memnet.Network
	client, server *Streams
}

func withPair(t *testing.T, test func(p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{t: t, net: memnet.New(memnet.Config{})}
		p.client, p.server = startStreams(t, p.net, here), startStreams(t, p.net, there)
		p.server.Serve(func(ctx context.Context, r Request) []byte {
			delay, _ := time.ParseDuration(string(r.Body))
			select {
			case <-time.After(delay):
			case <-ctx.Done():
			}
			return fmt.Append(nil, r.Hold, r.MayDrain)
		})
		test(p)
	})
}

// ask returns the reply or the error, and the time that it took.
func (p *pair) ask(ctx context.Context, to netip.AddrPort, body string) string {
	return p.askWith(ctx, to, body, Options{})
}

var urgent = Options{IsUrgent: true}

func (p *pair) askWith(ctx context.Context, to netip.AddrPort, body string, o Options) string {
	start := time.Now()
	reply, err := p.client.ExchangeWith(ctx, to, []byte(body), o)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		reply = []byte("timeout")
	} else if err != nil {
		reply = []byte(err.Error())
	}
	return fmt.Sprintf("%s after %v", reply, time.Since(start).Round(time.Second))
}

// occupy starts n requests in the background.
func (p *pair) occupy(ctx context.Context, n int, to netip.AddrPort, o Options) {
	for range n {
		go p.askWith(ctx, to, "1h", o)
	}
	synctest.Wait()
}

// hung returns an address that accepts streams and never replies.
func (p *pair) hung() netip.AddrPort {
	addr := netip.MustParseAddrPort("10.0.0.3:7946")
	e, err := p.net.Listen(addr)
	testutil.Require(p.t, err)
	p.t.Cleanup(func() { _ = e.Close() })
	return addr
}

func TestRepliesAreNotDelayedWhileStreamsAreScarce(t *testing.T) {
	withPair(t, func(p *pair) {
		ctx := p.t.Context()
		for range 2 * dialsMax {
			testutil.Want(t, "idle", p.askWith(ctx, there, "", Options{MayDrain: true}), "5s true after 0s")
			synctest.Wait()
		}
		p.occupy(ctx, dialsMax/2, p.hung(), Options{})
		testutil.Want(t, "busy client", p.ask(ctx, there, ""), "0s false after 0s")
		p.occupy(ctx, acceptsMax/2, there, urgent)
		testutil.Want(t, "busy server", p.askWith(ctx, there, "", urgent), "0s false after 0s")
	})
}

func TestUrgentRequestsHaveTheirOwnStreams(t *testing.T) {
	withPair(t, func(p *pair) {
		ctx, hung := p.t.Context(), p.hung()
		p.occupy(ctx, dialsMax, hung, Options{})
		testutil.Want(t, "ordinary", p.ask(ctx, there, ""), ErrOverloaded.Error()+" after 1s")
		ended, end := context.WithCancel(ctx)
		end()
		testutil.Want(t, "given up", p.ask(ended, there, ""), "context canceled after 0s")
		p.occupy(ctx, urgentDialsMax-1, hung, urgent)
		testutil.Want(t, "urgent", p.askWith(ctx, there, "", urgent), "5s false after 0s")
		testutil.Want(t, "rejected", p.client.Rejected(), 1)
		if log := p.client.cfg.Log.Tail(); len(log) != 1 || !strings.HasPrefix(log[0].Body(), "Too many outgoing requests") {
			t.Errorf("log %v", log)
		}
	})
}

func TestSilentAddressesShareAFewStreams(t *testing.T) {
	timeOut := func(p *pair) { testutil.Want(t, "slow reply", p.ask(p.t.Context(), there, "1h"), "timeout after 10s") }
	for name, c := range map[string]struct {
		before   func(p *pair)
		isSilent bool
	}{
		"timeout":         {timeOut, true},
		"earlier timeout": {func(p *pair) { timeOut(p); time.Sleep(silenceTime) }, false},
		"reply after a timeout": {func(p *pair) {
			timeOut(p)
			for range 2 * silentDialsMax {
				testutil.Want(t, "reply", p.ask(p.t.Context(), there, ""), "5s false after 0s")
				synctest.Wait()
			}
		}, false},
		"giving up after a timeout": {func(p *pair) {
			timeOut(p)
			ctx, cancel := context.WithTimeout(p.t.Context(), time.Second)
			defer cancel()
			p.ask(ctx, there, "1h")
		}, true},
		"closed stream": {func(p *pair) {
			defer p.server.reply.Store(p.server.reply.Swap(nil))
			p.ask(p.t.Context(), there, "")
		}, false},
	} {
		withPair(t, func(p *pair) {
			ctx, hung := p.t.Context(), p.hung()
			c.before(p)
			p.ask(ctx, hung, "")
			p.occupy(ctx, silentDialsMax, hung, Options{})
			testutil.Want(t, name, p.ask(ctx, there, ""), map[bool]string{true: "timeout after 1s", false: "5s false after 0s"}[c.isSilent])
			time.Sleep(10 * time.Second)
			testutil.Want(t, name+", later", p.ask(ctx, there, ""), "5s false after 0s")
		})
	}
}

func TestRequestToThisMemberNeedsNoStream(t *testing.T) {
	withPair(t, func(p *pair) {
		if got, err := p.client.Exchange(p.t.Context(), here, nil); err == nil {
			t.Errorf("a member without runs has replied %q", got)
		}
		p.client = p.server
		testutil.Want(t, "to a member without runs", p.ask(p.t.Context(), here, ""), "EOF after 0s")
		p.occupy(p.t.Context(), dialsMax, p.hung(), Options{})
		testutil.Want(t, "reply", p.ask(p.t.Context(), there, ""), "5s false after 0s")
	})
}

func TestRequestsEndWithTheAgent(t *testing.T) {
	withPair(t, func(p *pair) {
		ctx, stop := context.WithTimeout(p.t.Context(), 2*time.Second)
		defer stop()
		cfg := p.client.cfg
		p.client = NewStreams(ctx, cfg)
		if got := p.ask(p.t.Context(), there, "1h"); !strings.HasSuffix(got, "after 2s") {
			t.Errorf("got %s", got)
		}
		cfg.NewQuery = func(context.Context) (eventbus.QueryMessage, error) {
			return eventbus.QueryMessage{}, errors.New("stopped")
		}
		p.client = NewStreams(p.t.Context(), cfg)
		testutil.Want(t, "without a query", p.ask(p.t.Context(), there, ""), "stopped after 0s")
	})
}

func TestOtherStreamsAreLeftToTheAgent(t *testing.T) {
	withPair(t, func(p *pair) {
		query := swim.AppendUserStream(nil, eventbus.AppendQuery(nil, &eventbus.QueryMessage{Name: []byte("load")}))
		for _, message := range [][]byte{swim.AppendPing(nil, new(swim.Ping)), query} {
			result := p.client.cfg.Link.Dial(p.t.Context(), link.Dial{To: there, Body: message, WantReply: true, Deadline: time.Now().Add(time.Second)})
			if !errors.Is(result.Err, io.EOF) {
				t.Errorf("%q has the reply %q, %v", message, result.Body, result.Err)
			}
		}
	})
}

func TestClientCannotProlongTheDelayOfAReply(t *testing.T) {
	withPair(t, func(p *pair) {
		cfg := p.client.cfg
		cfg.NewQuery = func(context.Context) (eventbus.QueryMessage, error) {
			return eventbus.QueryMessage{Name: []byte("_serf_run"), Timeout: time.Hour}, nil
		}
		p.client = NewStreams(p.t.Context(), cfg)
		p.occupy(p.t.Context(), dialsMax/2, p.hung(), Options{})
		testutil.Want(t, "reply", p.ask(p.t.Context(), there, ""), "5s false after 0s")
	})
}
