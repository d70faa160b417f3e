package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"reflect"
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
)

func rawKey(b byte) []byte { return bytes.Repeat([]byte{b}, 16) }

// expectingCluster returns members with the key 'a'. All but the last expect the key 'b'.
func (w *world) expectingCluster(n int) (trusted []*Agent, omitted *Agent) {
	agents := w.cluster(n, func(c *Config) { c.Keyring = testKeyring(w.t, 'a') })
	for _, a := range agents[:n-1] {
		testutil.Require(w.t, ForClients{a}.ExpectKey(w.t.Context(), rawKey('b')))
	}
	return agents[:n-1], agents[n-1]
}

// follow makes a switch without the check before and the removals afterwards.
func follow(a *Agent) { a.followSwitch(a.keys.Expected()) }

func (w *world) wantOnlyKey(key byte, agents ...*Agent) {
	w.t.Helper()
	for _, a := range agents {
		if got := a.Keyring().Keys(); !reflect.DeepEqual(got, [][]byte{rawKey(key)}) {
			w.t.Errorf("%s has the keys %q, want only %c", a.Name(), got, key)
		}
	}
}

func TestSwitchRemovesOnlyTheOmittedMember(t *testing.T) {
	for _, n := range []int{3, 200} {
		withWorld(t, func(t *testing.T, w *world) {
			trusted, omitted := w.expectingCluster(n)
			w.lose(0.02)
			start := time.Now()
			r, err := ForClients{trusted[0]}.SwitchKey(t.Context(), []string{omitted.Name()}, false)
			if err != nil || r.NumResp != n-1 || !reflect.DeepEqual(r.Failed, []string{omitted.Name()}) {
				t.Fatalf("%d members: %v, %v", n, r.Messages, err)
			}
			t.Logf("%d members: %v", n, time.Since(start))
			if got := len(trusted[0].View().Known()); got != n-1 {
				t.Errorf("%d members are known when the switch returns, want %d", got, n-1)
			}
			w.pass(time.Minute)
			w.wantOnlyKey('b', trusted...)
			w.wantOnlyKey('a', omitted)
			for _, a := range trusted {
				failures := countLines(a.log, "EventMemberFailed") - countLines(a.log, fmt.Sprintf("EventMemberFailed: %s ", omitted.Name()))
				if failures > 0 || len(a.Members()) != n-1 {
					t.Errorf("%s reports %d failures of trusted members, and has %d members", a.Name(), failures, len(a.Members()))
				}
			}
		})
	}
}

func TestSwitchRequiresTheNamesOfAllOmittedMembers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, omitted := w.expectingCluster(4)
		reject := func(name, objection string, force bool, without ...string) {
			t.Helper()
			r, err := ForClients{trusted[0]}.SwitchKey(t.Context(), without, force)
			if err == nil || !reflect.DeepEqual(r.Messages, map[string]string{name: objection}) {
				t.Errorf("without %q: %+v, %v", without, r, err)
			}
			w.wantOnlyKey('a', trusted...)
		}
		reject(omitted.Name(), "does not expect the key", false)
		reject(trusted[1].Name(), "has the new key", true, omitted.Name(), trusted[1].Name())
		w.pass(time.Hour - time.Minute)
		for _, a := range trusted[:2] {
			testutil.Require(t, ForClients{a}.ExpectKey(t.Context(), rawKey('b')))
		}
		reject(trusted[2].Name(), "does not expect the key", false, omitted.Name())
		w.pass(time.Minute)
		r, err := ForClients{trusted[0]}.SwitchKey(t.Context(), nil, true)
		if err != nil || len(r.Failed) != 2 {
			t.Errorf("with force: %+v, %v", r, err)
		}
		w.wantOnlyKey('b', trusted[:2]...)
	})
}

func TestKeyOperationsDoNotUndoLockOut(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, omitted := w.expectingCluster(3)
		if _, err := trusted[0].InstallKey(t.Context(), key64('b')); err == nil {
			t.Error("the expected key is installed")
		}
		follow(trusted[0])
		w.pass(time.Minute)
		if _, err := trusted[1].InstallKey(t.Context(), key64('a')); err == nil {
			t.Error("the old key is installed")
		}
		w.wantOnlyKey('a', omitted)
		w.wantOnlyKey('b', trusted...)
	})
}

func TestExpectedKeyIsNotListed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		_, omitted := w.expectingCluster(3)
		r, err := omitted.ListKeys(t.Context())
		if err != nil || !reflect.DeepEqual(r.Keys, map[string]int{key64('a'): 3}) {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// n3 switches late, and has a query of the omitted member in its queue.
func TestQueryUnderOldKeyIsNotPassedOn(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, omitted := w.expectingCluster(4)
		w.partition(func(i int) bool { return i > 2 })
		follow(trusted[0])
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, _ = omitted.InstallKey(ctx, key64('x'))
		if trusted[2].Keyring().Len() != 2 {
			t.Fatal("n3 has not got the query")
		}
		follow(trusted[2])
		w.partition(nil)
		w.pass(time.Minute)
		w.wantOnlyKey('b', trusted...)
	})
}

func TestStreamOpenedBeforeSwitchIsNotServed(t *testing.T) {
	for _, isSwitched := range []bool{false, true} {
		withWorld(t, func(t *testing.T, w *world) {
			trusted, _ := w.expectingCluster(3)
			conn := w.dial(w.endpoint(9), 1)
			w.pass(time.Second)
			if isSwitched {
				follow(trusted[0])
			}
			ping := swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte(name(1))})
			request, err := link.NewSealer(w.config(9).Envelope).SealStream(nil, testKeyring(t, 'a'), ping, true)
			testutil.Require(t, err)
			_, err = conn.Write(request)
			testutil.Require(t, err)
			if reply, _ := io.ReadAll(conn); (len(reply) == 0) != isSwitched {
				t.Errorf("switched: %v, but the reply has %d bytes", isSwitched, len(reply))
			}
		})
	}
}

func (w *world) rotate(a *Agent, from, to byte) {
	w.t.Helper()
	_, err := a.InstallKey(w.t.Context(), key64(to))
	testutil.Require(w.t, err)
	_, err = a.UseKey(w.t.Context(), key64(to))
	testutil.Require(w.t, err)
	_, err = a.RemoveKey(w.t.Context(), key64(from))
	testutil.Require(w.t, err)
}

func TestRotationByOmittedMemberDoesNotPreventSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, omitted := w.expectingCluster(3)
		w.rotate(omitted, 'a', 'x')
		follow(trusted[0])
		w.pass(time.Second)
		w.wantOnlyKey('b', trusted...)
	})
}

func TestExpectationEnds(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, omitted := w.expectingCluster(3)
		w.rotate(trusted[0], 'a', 'c')
		w.pass(time.Hour)
		testutil.Require(t, ForClients{omitted}.ExpectKey(t.Context(), rawKey('b')))
		follow(omitted)
		w.pass(time.Minute)
		w.wantOnlyKey('c', trusted...)
		if got := status(trusted[0], omitted.Name()); got != eventbus.StatusFailed {
			t.Errorf("the member that has switched alone is %v", got)
		}
		for _, key := range [][]byte{rawKey('a'), rawKey('c'), {1}, nil} {
			if err := (ForClients{trusted[0]}).ExpectKey(t.Context(), key); err == nil {
				t.Errorf("the key %q is accepted", key)
			}
		}
	})
}
