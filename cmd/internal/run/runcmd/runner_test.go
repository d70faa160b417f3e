package runcmd_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestInvalidCommandSendsNothing(t *testing.T) {
	for _, tt := range []struct {
		command runcmd.Command
		want    string
	}{
		{runcmd.Command{}, "the name must be 1 to 1024 bytes long"},
		{runcmd.Command{Name: strings.Repeat("a", wire.NameBytesMax+1)}, "the name must be 1 to 1024 bytes long"},
		{runcmd.Command{Name: "a", Tags: map[string]string{"a": strings.Repeat("a", 20_000)}}, "the tag filters are too long (20006 bytes)"},
	} {
		testutil.Want(t, "error", fmt.Sprint(tt.command.Run(t.Context())), tt.want)
	}
}

func TestFirstErrorOfTheAgentEndsTheRun(t *testing.T) {
	first, second := errors.New("first"), errors.New("second")
	failsLater := func(ctx context.Context) (wire.Relayed, error) {
		time.Sleep(time.Second)
		return wire.Relayed{}, second
	}
	for _, p := range []plan{{"agent": {breaks(first)}}, {"n1 prepare": {breaks(first)}, "n2 prepare": {failsLater}}} {
		withStub(t, 2, p, func(c *stub) {
			testutil.Want(t, "error", c.Run(c.ctx), first)
			c.WantResults()
		})
	}
	withStub(t, 1, nil, func(c *stub) {
		c.Service, c.List = "http", func(context.Context) ([]wire.Member, error) { return nil, first }
		testutil.Want(t, "error of the list", c.Run(c.ctx), first)
		c.WantResults()
	})
	withStub(t, 1, nil, func(c *stub) {
		c.Relay = func(context.Context, string, []byte) ([]byte, error) { return []byte("\xc1"), nil }
		testutil.Want(t, "error", fmt.Sprint(c.Run(c.ctx)), "invalid reply from the agent: malformed message")
	})
}

// prompt is a Signer that waits for a passphrase.
type prompt struct{ runcmd.Signer }

func (prompt) Sign(ctx context.Context, _, _ string, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestInterruptBeforeTheFirstStartIsNotAnError(t *testing.T) {
	for _, hang := range []func(c *stub){
		func(c *stub) { c.plan["agent"] = []answer{hangs} },
		func(c *stub) { c.plan["prepare"], c.Signer = []answer{wantsKey}, prompt{c} },
		func(c *stub) {
			c.Service, c.List = "http", func(ctx context.Context) ([]wire.Member, error) { <-ctx.Done(); return nil, ctx.Err() }
		},
	} {
		withStub(t, 1, plan{"prepare": {hangs}}, func(c *stub) {
			hang(c)
			time.AfterFunc(time.Second, c.interrupt)
			c.want(time.Second, "n1 skipped")
		})
	}
}

func TestListIsOptionalAndReadOnlyIfNeeded(t *testing.T) {
	withStub(t, 2, nil, func(c *stub) {
		c.Service, c.WaitHealthy = "http", time.Minute
		c.want(0, "n1 ok", "n2 ok")
	})
	for _, dryRun := range []bool{false, true} {
		withStub(t, 1, nil, func(c *stub) {
			c.DryRun = dryRun
			if dryRun {
				c.WaitHealthy = time.Minute
			}
			calls := c.lists(time.Hour, "alive")
			testutil.Require(t, c.Run(c.ctx))
			testutil.Want(t, "calls", calls.Load(), 0)
		})
	}
}

func TestSignatureIsReportedOnceAndEachStartOnce(t *testing.T) {
	withStub(t, 2, plan{"prepare": {wantsKey}}, func(c *stub) {
		c.Batch = 1
		c.want(0, "n1 ok", "n2 ok")
		testutil.Want(t, "observed", strings.Join(c.Observed, ", "), "signed alice "+c.SSHKeys[0].Fingerprint()+", started n1, started n2")
	})
	withStub(t, 2, plan{"n2 prepare": {wantsKey}}, func(c *stub) {
		c.Batch, c.DryRun = 1, true
		c.want(0, "n1 ready: needs no signature", "n2 ready: signed by alice")
		testutil.Want(t, "signer", c.Results["n2"].Signer, "alice")
	})
	withStub(t, 1, plan{"prepare": {says(wire.Reply{State: wire.StatePrepared, Signer: "alice"})}}, func(c *stub) {
		c.want(0, "n1 ok")
		testutil.Want(t, "a signer without a signature", strings.Join(c.Observed, ", ")+c.Results["n1"].Signer, "started n1")
	})
}

// chosenKey is a Signer whose user has chosen the key.
type chosenKey struct{ t *testing.T }

func (chosenKey) Keys(context.Context) ([]string, bool) { return nil, false }

func (k chosenKey) Sign(_ context.Context, fingerprint, _ string, _ []byte) ([]byte, error) {
	testutil.Want(k.t, "fingerprint", fingerprint, "")
	return []byte("signature"), nil
}

func TestChosenKeyIsNotOffered(t *testing.T) {
	withStub(t, 1, plan{"prepare": {wantsKey}}, func(c *stub) {
		c.Signer = chosenKey{t}
		c.want(0, "n1 ok")
		testutil.Want(t, "second request", string(c.sent(wire.StepPrepare)[1].Signature), "signature")
	})
}

func TestOnlyTheFirstKeysAreOffered(t *testing.T) {
	withStub(t, 1, plan{"prepare": {wantsKey}}, func(c *stub) {
		c.SSHKeys = slices.Repeat(c.SSHKeys, wire.OfferedMax+1)
		c.want(0, "n1 ok")
		testutil.Want(t, "keys", len(c.sent(wire.StepPrepare)[1].Keys), wire.OfferedMax)
	})
}

func TestKeyIsUsedOnlyIfAScriptCanStart(t *testing.T) {
	withStub(t, 1, plan{"prepare": {wantsKey, is(wire.Denied)}}, func(c *stub) {
		c.want(0, "n1 denied")
		testutil.Want(t, "signatures without an allowed key", len(c.SignedBy), 0)
	})
	withStub(t, 2, plan{"n1 prepare": {wantsKey}, "n2 prepare": {is(wire.NoHandler).after(5 * time.Second)}}, func(c *stub) {
		c.Batch = 1
		c.want(5*time.Second, "n1 skipped", "n2 no-handler")
		testutil.Want(t, "signatures after a refusal", len(c.SignedBy), 0)
	})
}

func TestRejectedSignatureStopsBatchesBeforeTheFirstStart(t *testing.T) {
	withStub(t, 2, plan{"n2 prepare": {wantsKey, wantsKey, is(wire.Denied).after(time.Second)}}, func(c *stub) {
		c.Batch = 1
		c.want(time.Second, "n1 skipped", "n2 denied")
	})
}

func TestLateFailureToSignSkipsTheRest(t *testing.T) {
	withStub(t, 2, plan{"n2 prepare": {wantsKey.after(2 * runcmd.SurveyTimeout), wantsKey}}, func(c *stub) {
		c.SignErr = errors.New("locked")
		testutil.Want(t, "error", c.Run(c.ctx), c.SignErr)
		c.WantResults("n1 ok", "n2 skipped")
		testutil.Want(t, "prepares", len(c.sent(wire.StepPrepare)), 4)
	})
}

func TestNoScriptStartsDuringThePromptForAPassphrase(t *testing.T) {
	withStub(t, 2, plan{"n2 prepare": {wantsKey}}, func(c *stub) {
		c.Signer = prompt{c}
		time.AfterFunc(time.Minute, c.stop)
		c.want(time.Minute, "n1 skipped", "n2 skipped")
	})
}

func TestKeyIsRejectedOnlyIfAnotherCouldHelp(t *testing.T) {
	for r, want := range map[*wire.Reply]bool{
		{State: wire.Denied, Cause: wire.FullCause{RejectsKey: true}}:    true,
		{State: wire.Denied, Detail: wire.DetailNoSigners}:               false,
		{State: wire.NoHandler, Cause: wire.FullCause{RejectsKey: true}}: false,
	} {
		r.ExitStatus = new(0)
		withStub(t, 1, plan{"prepare": {says(*r)}}, func(c *stub) {
			testutil.Require(t, c.Run(c.ctx))
			if got := c.Results["n1"]; got.KeyRejected != want || got.ExitStatus != nil {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestOutcomesTellWhetherAScriptMayHaveRun(t *testing.T) {
	var started, succeeded []wire.Outcome
	for _, o := range []wire.Outcome{wire.OK, wire.Failed, wire.Unhealthy, wire.Unknown, wire.Denied, wire.NoHandler, wire.Busy, wire.Unsupported, wire.Unreachable, wire.Skipped, wire.Ready} {
		if o.Started() {
			started = append(started, o)
		}
		if o.Succeeded() {
			succeeded = append(succeeded, o)
		}
	}
	testutil.Want(t, "started", fmt.Sprint(started), "[ok failed unhealthy unknown]")
	testutil.Want(t, "succeeded", fmt.Sprint(succeeded), "[ok ready]")
}
