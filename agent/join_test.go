package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

func TestJoinAddressVectors(t *testing.T) {
	var file struct {
		EnsurePort []struct {
			In      string `json:"in"`
			HasPort bool   `json:"has_port"`
			Want    string `json:"with_default_8301"`
		} `json:"ensure_port"`
	}
	testutil.ReadVectors(t, "join_addresses.json", &file)
	for _, v := range file.EnsurePort {
		p, err := parseJoinAddr(v.In, 8301)
		if v.In == "" {
			if err == nil {
				t.Errorf("an empty address gave %+v", p)
			}
			continue
		}
		if got := net.JoinHostPort(p.host, fmt.Sprint(p.port)); got != v.Want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", v.In, got, err, v.Want)
		}
		if got := p.port != 8301; got != v.HasPort {
			t.Errorf("%q: has port: got %v, want %v", v.In, got, v.HasPort)
		}
	}
}

func TestJoinAddressMayNameTheMember(t *testing.T) {
	for text, want := range map[string]joinAddr{
		"n1/10.0.0.1":      {name: "n1", host: "10.0.0.1", port: 7946},
		"n1/[::1]:99":      {name: "n1", host: "::1", port: 99},
		"n1/::1":           {name: "n1", host: "::1", port: 7946},
		"a.example:1":      {host: "a.example", port: 1},
		"n1/a.example:123": {name: "n1", host: "a.example", port: 123},
	} {
		want.text = text
		if got, err := parseJoinAddr(text, 7946); got != want || err != nil {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestInvalidJoinAddressErrors(t *testing.T) {
	for _, text := range []string{"", "/10.0.0.1", "n1/", "10.0.0.1:", "10.0.0.1:x", "10.0.0.1:70000", "10.0.0.1:0", "[::1", "[::1]99", "[::1]:", "[]", ":1"} {
		_, err := parseJoinAddr(text, 7946)
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%q", text)) {
			t.Errorf("%q: got %v, want an error that quotes it", text, err)
		}
	}
}

// fixedNames is a resolver with fixed names. The lookup of "hangs" does not end.
type fixedNames map[string][]netip.Addr

func (n fixedNames) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	if host == "hangs" {
		<-ctx.Done()
		return nil, fmt.Errorf("lookup %s: %w", host, ctx.Err())
	}
	if ips, ok := n[host]; ok {
		return ips, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

func TestAllAddressesOfHostNameAreTried(t *testing.T) {
	r := fixedNames{"two": {netip.MustParseAddr("::ffff:10.0.0.1"), netip.MustParseAddr("fd00::1")}}
	targets, failures := resolveAll(t.Context(), r, listEntries([]string{"n/two:5", "10.0.0.1:5", "nope:7"}), 7946)
	want := []membership.JoinTarget{
		{Name: "n", Addr: netip.MustParseAddrPort("10.0.0.1:5")},
		{Name: "n", Addr: netip.MustParseAddrPort("[fd00::1]:5")},
	}
	if fmt.Sprint(targets) != fmt.Sprint(want) {
		t.Errorf("targets: got %v, want %v", targets, want)
	}
	if got, want := fmt.Sprint(failures), "[failed to resolve nope:7: lookup nope: no such host]"; got != want {
		t.Errorf("failures: got %s, want %s", got, want)
	}
}

func TestHostNameLookupsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		many := make([]netip.Addr, 1000)
		for i := range many {
			many[i] = netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		}
		addrs := []string{"many", "10.1.1.1"}
		for range 2 * lookUpsMax {
			addrs = append(addrs, "hangs")
		}
		start := time.Now()
		targets, failures := resolveAll(t.Context(), fixedNames{"many": many}, listEntries(addrs), 7946)
		if got, want := len(targets), hostAddrsMax+1; got != want {
			t.Errorf("%d targets, want %d", got, want)
		}
		if got, want := len(failures), 2*lookUpsMax; got != want {
			t.Errorf("%d failures, want %d", got, want)
		}
		if got := time.Since(start); got < 2*lookUpTimeout || got > 3*lookUpTimeout {
			t.Errorf("took %v", got)
		}
	})
}

func TestJoinErrorText(t *testing.T) {
	refused := errors.New("dial tcp 127.0.0.79:1: connect: connection refused")
	target := membership.JoinTarget{Addr: netip.MustParseAddrPort("127.0.0.79:1")}
	one := joinFailure(membership.JoinFailure{Target: target, Err: refused}, "")
	err := error(&JoinError{Failures: []error{one}})
	want := "1 error occurred:\n\t* failed to join 127.0.0.79:1: dial tcp 127.0.0.79:1: connect: connection refused\n\n"
	if got := err.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !errors.Is(err, refused) {
		t.Error("the cause is not found by errors.Is")
	}
	err = &JoinError{Failures: []error{one, errors.New("other")}}
	if got := err.Error(); !strings.HasPrefix(got, "2 errors occurred:\n\t* failed to join") || !strings.HasSuffix(got, "\n\t* other\n\n") {
		t.Errorf("got %q", got)
	}
}

func TestOneLine(t *testing.T) {
	err := errors.New("2 errors occurred:\n\t* failed to join a: x\n\t* failed to join b: y\n\n")
	if got, want := oneLine(err), "2 errors occurred: failed to join a: x; failed to join b: y"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The error suggests another port only if the port can be the cause.
func TestJoinErrorHintsAtOtherProtocol(t *testing.T) {
	const asks = "not a gossip port?"
	for _, tt := range []struct {
		port uint16
		err  error
		want bool
	}{
		{7373, io.EOF, true},
		{7373, &net.OpError{Op: "read", Err: syscall.ECONNRESET}, true},
		{80, &envelope.DecodeError{Layer: "stream", Err: envelope.ErrType}, true},
		{7946, io.EOF, false},
		{7373, syscall.ECONNREFUSED, false},
		{7373, io.ErrUnexpectedEOF, false},
	} {
		addr := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.79"), tt.port)
		err := joinFailure(membership.JoinFailure{Target: membership.JoinTarget{Addr: addr}, Err: tt.err}, "")
		if got := strings.Contains(err.Error(), asks); got != tt.want || !errors.Is(err, reason(tt.err)) {
			t.Errorf("%d, %v: got %q, want the question: %v", tt.port, tt.err, err, tt.want)
		}
	}
}

func TestJoinErrorsNameProbableCauses(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("push/pull: %w", swim.ErrIncompatible): "versions 2 to 5 of the Serf protocol",
		io.EOF: "the peer requires a cluster label",
	} {
		if got := joinFailure(membership.JoinFailure{Target: membership.JoinTarget{Addr: addr(1)}, Err: err}, ""); !strings.Contains(got.Error(), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The error distinguishes hosts that reject connections from those that do not respond.
func TestJoinTimeoutHints(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	past := time.Unix(1, 0)
	_ = conn.SetDeadline(past)
	_, unanswered := conn.Read(make([]byte, 1))
	late, cancel := context.WithDeadline(t.Context(), past)
	defer cancel()
	_, unconnected := new(net.Dialer).DialContext(late, "tcp", l.Addr().String())
	for err, want := range map[error]bool{unanswered: true, unconnected: false} {
		text := joinFailure(membership.JoinFailure{Target: membership.JoinTarget{Addr: addr(1)}, Err: err}, "").Error()
		if got := strings.Contains(text, "MTU"); got != want {
			t.Errorf("%q mentions the MTU: %v, want %v", text, got, want)
		}
	}
}

func FuzzParseJoinAddr(f *testing.F) {
	for _, s := range []string{"host", "host:1", "n/[::1]:2", "::1", "[", "]:", "a/b/c", "%", "a]", "[a[]:1", "n/[::1]"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var p joinAddr
		var err error
		testutil.CheckMemory(t, len(text), func() { p, err = parseJoinAddr(text, 7946) })
		if wrong := ValidateJoinAddr(text); (wrong == nil) != (err == nil) {
			t.Fatalf("%q: got %v, ValidateJoinAddr returns %v", text, err, wrong)
		}
		if err != nil {
			return
		}
		written := fmt.Sprintf("[%s]:%d", p.host, p.port)
		if p.name != "" {
			written = p.name + "/" + written
		}
		if again, err := parseJoinAddr(written, 1); err != nil || again.name != p.name || again.host != p.host || again.port != p.port {
			t.Fatalf("%q is %+v, but %q is %+v, %v", text, p, written, again, err)
		}
		if p.host == "" || p.port == 0 || strings.Contains(p.name, "/") {
			t.Fatalf("%q was accepted as %+v", text, p)
		}
	})
}

func TestJoinRetrySucceedsWhenTheSeedHasStarted(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		dns := &nameServer{answers: map[string][]netip.Addr{}}
		dns.set("seed.test", 1)
		a := w.start(2, func(c *Config) { c.Resolver = dns })
		joined := make(chan error, 1)
		go func() {
			n, err := a.JoinRetry(t.Context(), []string{"seed.test"}, 10*time.Second)
			if n != 1 && err == nil {
				err = fmt.Errorf("joined %d addresses, want 1", n)
			}
			joined <- err
		}()
		w.pass(time.Hour)
		dns.set("seed.test", 3) // the seed starts at another address
		w.start(3)
		w.pass(11 * time.Second)
		select {
		case err := <-joined:
			if err != nil {
				t.Error(err)
			}
		default:
			t.Error("JoinRetry did not return within one interval")
		}
		if got := status(a, "n3"); got != eventbus.StatusAlive {
			t.Errorf("the seed is %v, want alive", got)
		}
		if got := countLines(a.log, "Join failed: 1 error occurred: failed to join 10.0.0.1:7946"); got == 0 {
			t.Error("failed attempts are not logged")
		}
	})
}

// The first attempts of hosts that start together fail if their names are published later, or if
// the network is not ready.
func TestHostsThatStartTogetherJoinWithinSeconds(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		dns := &nameServer{answers: map[string][]netip.Addr{}}
		var agents []*Agent
		for i := range 2 {
			a := w.start(i+1, func(c *Config) { c.Resolver = dns })
			agents = append(agents, a)
			go func() { _, _ = a.JoinRetry(t.Context(), []string{fmt.Sprintf("n%d.test", 2-i)}, time.Minute) }()
		}
		w.pass(2 * time.Second)
		dns.set("n1.test", 1)
		dns.set("n2.test", 2)
		w.until("the agents join", 2*time.Second, func() bool { return status(agents[0], "n2") == eventbus.StatusAlive })
		w.wantLine(agents[0], "error joining")
		w.pass(time.Second)
		if got := countLines(agents[0].log, "Join completed") + countLines(agents[1].log, "Join completed"); got != 2 {
			t.Errorf("%d agents have completed the join, want 2", got)
		}
	})
}

// The seed does not respond, and the context ends during an attempt.
func TestJoinRetryReportsTheLastCompleteAttempt(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		w.start(2)
		w.isolate(2, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := a.JoinRetry(ctx, []string{addr(2).String()}, time.Millisecond)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "failed to join "+addr(2).String()) {
			t.Errorf("got %v, want an error with the address", err)
		}
	})
}

func TestJoinRetryEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		addr    string
		every   time.Duration
		options []RetryOption
		stop    func(a *Agent, cancel func())
		want    []error
		after   time.Duration
	}{
		"with the context": {
			addr: "10.0.0.9", every: 7 * time.Second, stop: func(_ *Agent, cancel func()) { cancel() },
			want: []error{context.Canceled, syscall.ECONNREFUSED}, after: time.Minute,
		},
		"with the agent": {
			addr: "10.0.0.9", every: 7 * time.Second, stop: func(a *Agent, _ func()) { _ = a.Shutdown() },
			want: []error{ErrClosed, syscall.ECONNREFUSED}, after: time.Minute,
		},
		"after the last attempt": {
			addr: "10.0.0.9", every: 10 * time.Second, options: []RetryOption{RetryAttempts(3)},
			want: []error{syscall.ECONNREFUSED}, after: 20 * time.Second,
		},
		"without an interval": {
			addr: "10.0.0.9", options: []RetryOption{RetryAttempts(3)},
			want: []error{syscall.ECONNREFUSED}, after: time.Minute,
		},
		"without a valid address": {addr: "10.0.0.9:x"},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				a := w.start(1)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tt.stop != nil {
					time.AfterFunc(time.Minute, func() { tt.stop(a, cancel) })
				}
				start := time.Now()
				n, err := a.JoinRetry(ctx, []string{tt.addr}, tt.every, tt.options...)
				if n != 0 || err == nil {
					t.Errorf("got %d, %v, want an error", n, err)
				}
				for _, want := range tt.want {
					if !errors.Is(err, want) {
						t.Errorf("got %v, want %v", err, want)
					}
				}
				if got := time.Since(start).Round(time.Second); got != tt.after {
					t.Errorf("ended after %v, want %v", got, tt.after)
				}
			})
		})
	}
}
