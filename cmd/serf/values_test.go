package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// fakeValues has a function for writes, and one value with text that a terminal would interpret.
type fakeValues func(ctx context.Context) (rpc.ValueResult, error)

func (fakeValues) Read(context.Context) (map[string]rpc.Value, <-chan struct{}, error) {
	return map[string]rpc.Value{"x": {Value: "a\u202eb", By: "n\x1b[2J"}}, nil, nil
}

func (fakeValues) Changes(context.Context, rpc.ValueQuery) (map[string]rpc.ValueChange, error) {
	change := rpc.ValueChange{Value: "a\u202eb", Previous: "\u202e", By: "n\x1b[2J", User: "\x1b", Time: 1}
	return map[string]rpc.ValueChange{"x": change}, nil
}

func (f fakeValues) Undo(ctx context.Context, _ []string, _ string) (rpc.ValueResult, error) {
	return f(ctx)
}

func (f fakeValues) Write(ctx context.Context, _ map[string]string, _ string) (rpc.ValueResult, error) {
	return f(ctx)
}

func TestStatusOfAChangedValue(t *testing.T) {
	for _, c := range []struct {
		result rpc.ValueResult
		err    error
		status int
		text   string
	}{
		{rpc.ValueResult{Members: 2, Confirmed: true, Unreached: []string{"a\nb"}}, nil, 0, `when they return: a\nb`},
		{rpc.ValueResult{Members: 2, Confirmed: true, Replaced: true}, nil, 0, "already replaced"},
		{rpc.ValueResult{Members: 2, Saved: 1}, nil, 2, "could still be lost"},
		{rpc.ValueResult{}, errors.New("isolated"), 1, "isolated"},
	} {
		write := fakeValues(func(context.Context) (rpc.ValueResult, error) { return c.result, c.err })
		stdout, _, status := runOn(fakeAgent(t, rpc.ServerConfig{Values: write}), false, "values", "-set", "x=on")
		if status != c.status || !strings.Contains(stdout, c.text) {
			t.Errorf("got status %d with %q, want %d with %q", status, stdout, c.status, c.text)
		}
	}
}

func TestAgentThatExitsDuringAChangeGivesStatus2(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan struct{})
	addr, stop, err := startFakeAgent(rpc.ServerConfig{Values: fakeValues(func(context.Context) (rpc.ValueResult, error) {
		close(begun)
		<-ended
		return rpc.ValueResult{}, nil
	})})
	testutil.Require(t, err)
	stopped := make(chan error)
	go func() {
		<-begun
		stopped <- stop()
	}()
	stdout, _, status := runOn(addr, false, "values", "-delete", "x")
	close(ended)
	testutil.Require(t, <-stopped)
	if status != 2 || !strings.Contains(stdout, "may or may not be in effect") {
		t.Errorf("got status %d with %q", status, stdout)
	}
}

func TestDeletionOfAnUnsetNameGetsAWarning(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{Values: fakeValues(func(context.Context) (rpc.ValueResult, error) {
		return rpc.ValueResult{Confirmed: true}, nil
	})})
	for name, want := range map[string]bool{"x": false, "typo": true} {
		_, stderr, status := runOn(addr, true, "values", "-delete", name)
		if status != 0 || strings.Contains(stderr, "is not set") != want {
			t.Errorf("%s: got status %d with %q", name, status, stderr)
		}
	}
}

func TestListedValuesStayText(t *testing.T) {
	stdout, _, status := runOn(fakeAgent(t, rpc.ServerConfig{Values: fakeValues(nil)}), true, "values")
	if status != 0 || !strings.HasPrefix(stdout, "x  ") || strings.ContainsAny(stdout, "\x1b\u202e") {
		t.Errorf("got status %d with %q", status, stdout)
	}
}

func TestHistoryStaysText(t *testing.T) {
	stdout, _, status := runOn(fakeAgent(t, rpc.ServerConfig{Values: fakeValues(nil)}), true, "values", "-history")
	if status != 0 || !strings.HasPrefix(stdout, "1970-01-01T00:00:01Z  x  ") || strings.ContainsAny(stdout, "\x1b\u202e") {
		t.Errorf("got status %d with %q", status, stdout)
	}
}

func TestUnconfirmedUndoIsNotToBeRepeated(t *testing.T) {
	undo := fakeValues(func(context.Context) (rpc.ValueResult, error) {
		return rpc.ValueResult{Restored: map[string]string{"a": "db1", "b": ""}}, nil
	})
	stdout, stderr, status := runOn(fakeAgent(t, rpc.ServerConfig{Values: undo}), true, "values", "-undo=a", "-undo=b")
	testutil.Want(t, "the status", status, exitUnconfirmed)
	if !strings.HasPrefix(stdout, "a is now \"db1\"\nb is no longer set\n") || !strings.Contains(stderr, "use -set or -delete") {
		t.Errorf("got %q and %q", stdout, stderr)
	}
}

// recordedValues passes on the texts of each write.
type recordedValues struct {
	fakeValues
	written chan map[string]string
}

func (r recordedValues) Write(_ context.Context, texts map[string]string, _ string) (rpc.ValueResult, error) {
	r.written <- texts
	return rpc.ValueResult{Confirmed: true}, nil
}

func TestSetRemovesOnlyInvisibleCharacters(t *testing.T) {
	store := recordedValues{written: make(chan map[string]string, 1)}
	_, _, status := runOn(fakeAgent(t, rpc.ServerConfig{Values: store}), false, "values",
		"-set", "a=\ufeffon\r\n", "-set", "prefix=[eu] ", "-set", "mail=ops@example.com", "-set", "n=-1", "-delete", "x")
	if status != 0 {
		t.Fatalf("got status %d", status)
	}
	testutil.WantEqual(t, "the change", <-store.written,
		map[string]string{"a": "on", "prefix": "[eu] ", "mail": "ops@example.com", "n": "-1", "x": ""})
}
