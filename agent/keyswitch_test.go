package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/memnet"
)

// follow makes a switch without the check before and the removals afterwards.
func follow(a *Agent) { a.followSwitch(a.keys.Expected(), nil) }

func (w *world) rotate(a *Agent, from, to byte) {
	w.t.Helper()
	_, err := a.InstallKey(w.t.Context(), key64(to))
	testutil.Require(w.t, err)
	_, err = a.UseKey(w.t.Context(), key64(to))
	testutil.Require(w.t, err)
	_, err = a.RemoveKey(w.t.Context(), key64(from))
	testutil.Require(w.t, err)
}

func TestExpectRejectsKeysThatOtherHostsMayKnow(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2, w.withOldKey)[0]
		w.rotate(a, 'a', 'c')
		for _, key := range []byte("de") {
			_, err := a.InstallKey(t.Context(), key64(key))
			testutil.Require(t, err)
		}
		_, err := a.RemoveKey(t.Context(), key64('e'))
		testutil.Require(t, err)
		for what, key := range map[string]string{
			"former": key64('a'), "primary": key64('c'), "installed": key64('d'), "removed": key64('e'),
			"short": "AQ==", "empty": "", "not base64": "!",
		} {
			if a.ExpectKey(t.Context(), key) == nil {
				t.Errorf("the %s key is accepted", what)
			}
		}
		_, err = a.SwitchKey(t.Context())
		testutil.Want(t, "the error of a switch", err, errNotExpected)
	})
}

func TestExpectRequiresEncryption(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for i, change := range []func(*Config){
			func(c *Config) { c.Keyring = nil },
			func(c *Config) { c.Envelope.AcceptPlaintext = true },
			func(c *Config) { c.Envelope.AcceptPlaintext, c.Envelope.SendPlaintext = true, true },
		} {
			if w.start(i+1, w.withOldKey, change).ExpectKey(t.Context(), key64('b')) == nil {
				t.Errorf("case %d: the key is accepted", i)
			}
		}
	})
}

func TestExpectedKeyIsNeitherListedNorSent(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(3)
		if _, err := trusted[0].InstallKey(t.Context(), key64('b')); err == nil {
			t.Error("the expected key is installed")
		}
		if _, err := trusted[0].RemoveKey(t.Context(), key64('b')); err == nil {
			t.Error("the expected key is sent in a removal")
		}
		both, err := NewKeyring([][]byte{rawKey('b')}, rawKey('a'))
		testutil.Require(t, err)
		if trusted[0].SetKeyring(t.Context(), both) == nil {
			t.Error("the expected key is added to the keyring")
		}
		r, err := excluded.ListKeys(t.Context())
		testutil.Require(t, err)
		testutil.WantEqual(t, "keys", r.Keys, map[string]int{key64('a'): 3})
	})
}

func TestExpectationEndsAfterAnHour(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, other := w.expectingCluster(3)
		w.pass(time.Hour)
		w.expect(other)
		follow(other)
		w.pass(time.Minute)
		w.wantOnlyKey('a', trusted...)
	})
}

func TestNewHostWithTheKeyDoesNotStartTheSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, _ := w.expectingCluster(3)
		added := w.start(4, w.withNewKey)
		if _, err := added.Join(t.Context(), []string{addr(1).String()}, false); err == nil {
			t.Error("the new host has joined")
		}
		// "serf doctor" sends such a ping.
		_, err := added.TestPath(t.Context(), PathTest{To: addr(1), Timeout: time.Second})
		testutil.Want(t, "the error of the ping", errors.Is(err, ErrNoAck), true)
		w.pass(time.Minute)
		w.wantOnlyKey('a', trusted...)
	})
}

func TestRerunOfARotationDoesNotUndoALockOut(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, _ := w.expectingCluster(3)
		_, err := trusted[1].InstallKey(t.Context(), key64('r'))
		testutil.Require(t, err)
		w.lockOut(trusted[0], "n3")
		// A second lock-out must not make the agent forget the keys of the first.
		for _, a := range trusted {
			testutil.Require(t, a.ExpectKey(t.Context(), key64('c')))
		}
		w.lockOut(trusted[0])
		for _, key := range []byte("rab") {
			if _, err := trusted[1].InstallKey(t.Context(), key64(key)); err == nil {
				t.Errorf("the key %c is installed", key)
			}
		}
		w.wantOnlyKey('c', trusted...)
		w.rotate(trusted[1], 'c', 'd')
	})
}

func TestRotationByExcludedHostDoesNotPreventTheSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(3)
		w.rotate(excluded, 'a', 'x')
		w.lockOut(trusted[0], "n3")
		w.wantOnlyKey('b', trusted...)
	})
}

// n3 switches late, and has a query of the excluded member in its queue.
func TestQueryUnderOldKeyIsNotPassedOn(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(4)
		w.partition(func(i int) bool { return i > 2 })
		follow(trusted[0])
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, _ = excluded.InstallKey(ctx, key64('x'))
		if trusted[2].Keyring().Len() != 2 {
			t.Fatal("n3 has not got the query")
		}
		follow(trusted[2])
		w.partition(nil)
		w.pass(time.Minute)
		w.wantOnlyKey('b', trusted...)
	})
}

// withAndWithoutSwitch runs a test twice, to show that only the switch drops its message.
func withAndWithoutSwitch(t *testing.T, arrives func(w *world, switches bool) bool) {
	for _, switches := range []bool{false, true} {
		withWorld(t, func(t *testing.T, w *world) {
			if hasArrived := arrives(w, switches); hasArrived == switches {
				t.Errorf("switched: %v, but the message has arrived: %v", switches, hasArrived)
			}
		})
	}
}

func followIf(switches bool, a *Agent) {
	if switches {
		follow(a)
	}
}

// lateRequests is a transport that calls a function between opening a stream and sending its
// request.
type lateRequests struct {
	*memnet.Endpoint
	onOpen atomic.Pointer[func()]
}

func (s *lateRequests) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, err := s.Endpoint.Dial(ctx, to)
	if onOpen := s.onOpen.Load(); onOpen != nil {
		time.Sleep(100 * time.Millisecond) // the peer accepts the stream
		(*onOpen)()
	}
	return conn, err
}

// pairWithLateRequests returns an agent that expects a key, and its peer. If switches is set, the
// agent switches as soon as the peer opens a stream while isDue.
func (w *world) pairWithLateRequests(switches bool, isDue func(peer *Agent) bool) (trusted, excluded *Agent) {
	streams := &lateRequests{Endpoint: w.endpoint(2)}
	trusted = w.start(1, w.withOldKey)
	excluded = w.start(2, w.withOldKey, func(c *Config) { c.Transport = streams })
	w.join(excluded, addr(1).String())
	w.pass(15 * time.Second)
	w.expect(trusted)
	expected := trusted.keys.Expected()
	streams.onOpen.Store(new(func() {
		if switches && isDue(excluded) {
			trusted.followSwitch(expected, nil)
		}
	}))
	return trusted, excluded
}

func TestSwitchDropsAValueOnAnOpenStream(t *testing.T) {
	hasValue := func(a *Agent) bool { return a.values.Replica().Table.Entries["db"].Text == "bad" }
	withAndWithoutSwitch(t, func(w *world, switches bool) bool {
		trusted, excluded := w.pairWithLateRequests(switches, hasValue)
		w.lose(1)
		// The result only says which members have confirmed the value.
		_, _ = excluded.SetValues(w.t.Context(), map[string]string{"db": "bad"})
		return hasValue(trusted)
	})
}

func TestSwitchDropsARunOnAnOpenStream(t *testing.T) {
	withAndWithoutSwitch(t, func(w *world, switches bool) bool {
		trusted, excluded := w.pairWithLateRequests(switches, func(*Agent) bool { return true })
		var hasRun atomic.Bool
		access.To(trusted).Runs().Serve(func(context.Context, runlink.Request) []byte {
			hasRun.Store(true)
			return []byte("ok")
		})
		_, _ = access.To(excluded).Runs().Exchange(w.t.Context(), addr(1), []byte("run")) // it cannot read a reply
		return hasRun.Load()
	})
}

func TestSwitchDropsAReplyOnAnOpenStream(t *testing.T) {
	withAndWithoutSwitch(t, func(w *world, switches bool) bool {
		trusted, excluded := w.expectingCluster(2)
		access.To(excluded).Runs().Serve(func(context.Context, runlink.Request) []byte {
			followIf(switches, trusted[0])
			return []byte("ok")
		})
		_, err := access.To(trusted[0]).Runs().Exchange(w.t.Context(), addr(2), []byte("run"))
		return err == nil
	})
}

func TestSwitchDropsAPingOnAnOpenStream(t *testing.T) {
	withAndWithoutSwitch(t, func(w *world, switches bool) bool {
		trusted, _ := w.expectingCluster(2)
		conn := w.dial(w.endpoint(9), 1)
		w.pass(time.Second)
		followIf(switches, trusted[0])
		ping := swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte(name(1))})
		request, err := link.NewSealer(w.config(9).Envelope).SealStream(nil, testKeyring(w.t, 'a'), ping, true)
		testutil.Require(w.t, err)
		_, err = conn.Write(request)
		testutil.Require(w.t, err)
		reply, _ := io.ReadAll(conn) // a closed stream may also be an error
		return len(reply) > 0
	})
}

// The event loop is busy with the switch while the packet reader decrypts an event with the old
// key.
func TestSwitchDropsAPacketInTheInbox(t *testing.T) {
	withAndWithoutSwitch(t, func(w *world, switches bool) bool {
		trusted, excluded := w.expectingCluster(2)
		a := trusted[0]
		w.pass(15 * time.Second)
		_, err := a.do(w.t.Context(), command{run: func(l *loop, _ time.Time) error {
			if err := excluded.UserEvent(w.t.Context(), "late", nil, false); err != nil {
				return err
			}
			time.Sleep(300 * time.Millisecond)
			if !switches {
				return nil
			}
			return l.replaceAllKeys(l.monotonic(time.Now()), a.keys.Expected())
		}})
		testutil.Require(w.t, err)
		w.pass(time.Second)
		return len(a.RecentEvents()) > 0
	})
}
