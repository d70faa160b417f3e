package control

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/auth"
	"serf/sim/testutil"
)

func TestGrantFollowsTheTokensFile(t *testing.T) {
	const token = "0123456789abcdef"
	for name, c := range map[string]struct {
		text    string // empty: the file is deleted
		revoked bool
	}{
		"kept":                  {"# same\nevent ci " + token, false},
		"raised":                {"operator ci " + token, false},
		"lowered":               {"read ci " + token, true},
		"removed":               {"# none", true},
		"deleted":               {"", true},
		"removed with an error": {"event other", true},
		"kept with an error":    {"event other\nevent ci " + token, false},
	} {
		path := filepath.Join(t.TempDir(), "tokens")
		synctest.Test(t, func(t *testing.T) {
			testutil.WriteFile(t, path, "event ci "+token)
			tokens, err := auth.Load(path, nil)
			if err != nil {
				t.Fatal(err)
			}
			gate := Gate{Tokens: tokens, Limiter: new(auth.Limiter)}
			grant, err := gate.Admit(t.Context(), "", token, nil)
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := grant.While(t.Context(), SendQuery)
			defer stop()
			if testutil.WriteFile(t, path, c.text); c.text == "" {
				_ = os.Remove(path)
			}
			time.Sleep(3 * time.Second)
			if revoked := errors.Is(context.Cause(ctx), ErrRevoked); revoked != c.revoked || grant.Allows(SendEvent) == c.revoked {
				t.Errorf("%s: revoked %v with the role %v, want %v", name, revoked, grant.Role(), c.revoked)
			}
		})
	}
}

func TestEmptyTokenIsWrong(t *testing.T) {
	gate, counted := Gate{Limiter: new(auth.Limiter)}, false
	if _, err := gate.Admit(t.Context(), "", "", func() { counted = true }); !errors.Is(err, ErrWrongToken) || !counted {
		t.Errorf("got %v, counted %v", err, counted)
	}
}

func TestCostlyFiltersDoNotDelaySimpleOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoad()
		costly := map[string]string{"t": "(a?){1000}b"}
		if _, err := l.Filter(t.Context(), "", "", costly); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Filter(t.Context(), "", "", costly); !errors.Is(err, ErrOverloaded) {
			t.Errorf("a second costly filter: got %v, want ErrOverloaded", err)
		}
		if _, err := l.Filter(t.Context(), "web.*", "alive", map[string]string{"role": "(web|db)"}); err != nil {
			t.Errorf("a simple filter: %v", err)
		}
	})
}

func TestSlowClientsDelayOthersForOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLoad(), time.Now()
		for range sendersMax + 1 {
			done, err := l.Send(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer done()
		}
		if took := time.Since(start); took != sendLease {
			t.Errorf("the last one has waited for %v, want %v", took, sendLease)
		}
	})
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := 0
		conns := Conns{Max: 4, SourceMax: 1, OnFull: func() { full++ }}
		admit := func(from string) (*Slot, net.Conn) {
			client, server := net.Pipe()
			remote := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(from + ":1"))
			slot := conns.Admit(testutil.ConnFrom{Conn: server, Remote: remote}, nil)
			if slot != nil {
				slot.SetIdle(false)
			}
			return slot, client
		}
		first, _ := admit("192.0.2.1")
		second, _ := admit("192.0.2.1")
		if third, _ := admit("192.0.2.1"); first.Excess || !second.Excess || third != nil {
			t.Errorf("one source: got %+v, %+v and %+v, want a slot, an excess slot and none", first, second, third)
		}
		admit("127.0.0.1")
		local, client := admit("127.0.0.1")
		start := time.Now()
		time.AfterFunc(time.Minute, func() { local.SetIdle(true) })
		if slot, _ := admit("127.0.0.1"); slot.Excess || full != 1 || time.Since(start) != time.Minute+idleMin {
			t.Errorf("with all slots busy: got %+v after %v", slot, time.Since(start))
		}
		if _, err := client.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the idle connection: got %v, want EOF", err)
		}
	})
}
