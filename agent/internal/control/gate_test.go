package control

import (
	"context"
	"errors"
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
			testutil.WriteFile(t, path, c.text)
			if c.text == "" {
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

func TestTokenDecidesNameAndRights(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	testutil.WriteFile(t, path, "event ci 0123456789abcdef")
	synctest.Test(t, func(t *testing.T) {
		tokens, err := auth.Load(path, nil)
		testutil.Require(t, err)
		gate := Gate{OperatorToken: "secret", Tokens: tokens, Limiter: new(auth.Limiter)}
		for token, want := range map[string]auth.Client{
			"secret": {Name: "rpc_auth", Role: auth.Operator}, "0123456789abcdef": {Name: "ci", Role: auth.Event}, "guess": {},
		} {
			counted := false
			grant, err := gate.Admit(t.Context(), "", token, func() { counted = true })
			testutil.Want(t, token, auth.Client{Name: grant.Name, Role: grant.Role()}, want)
			if isWrong := token == "guess"; counted != isWrong || (err != nil) != isWrong {
				t.Errorf("%s: got %v, counted as wrong: %v", token, err, counted)
			}
			ctx, stop := grant.While(t.Context(), Open)
			stop()
			testutil.Want(t, "after the operation", context.Cause(ctx), context.Canceled)
		}
		ended, end := context.WithCancel(t.Context())
		end()
		_, err = gate.Admit(ended, "", "guess", func() {})
		testutil.Want(t, "a client that leaves during its delay", err, context.Canceled)
	})
}

func TestOnlyOperatorsSeeTheScriptsOfHandlers(t *testing.T) {
	groups := map[string]map[string]string{"agent": {}, "event_handlers": {}}
	testutil.Want(t, "groups of a reader", len(Anonymous(auth.Event).VisibleStats(groups)), 1)
	testutil.Want(t, "groups of an operator", len(Anonymous(auth.Operator).VisibleStats(groups)), 2)
}

func TestRootAndTheUserOfTheAgentAreOwners(t *testing.T) {
	for uid, want := range map[int]bool{0: true, os.Geteuid(): true, os.Geteuid() + 2: false} {
		if IsOwner(uid) != want {
			t.Errorf("user %d of an agent of user %d: want %v", uid, os.Geteuid(), want)
		}
	}
}
