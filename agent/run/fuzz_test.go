package run

import (
	"context"
	"testing"
	"time"

	"serf/agent/internal/runlink"
)

func FuzzRequest(f *testing.F) {
	m, _, _ := newManifest(&Command{Name: "deploy", Tags: map[string]string{"role": "w.*"}})
	for _, s := range []step{stepPrepare, stepStart, stepWait, stepHealth} {
		f.Add(encode(request{Version: wireVersion, Step: s, Member: "n0", Run: m, Offer: true, Keys: []string{"k"}, Hold: time.Hour,
			Signature: []byte("s"), Challenge: make([]byte, challengeBytes), Proof: make([]byte, 64)}))
	}
	f.Add(encode(request{Version: wireVersion + 1}))
	f.Add([]byte("\x81\xa4Keys\xdd\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, body []byte) {
		inWorld(t, 1, func(w *world) {
			r := w.hosts[0].reply(w.t.Context(), runlink.Request{Body: body, Hold: time.Second})
			if _, err := decode[reply](encode(r)); err != nil || r.Signer != "" {
				w.t.Errorf("reply %+v: %v", r, err)
			}
			w.wantStarts()
		})
	})
}

func FuzzReply(f *testing.F) {
	for _, state := range []Outcome{statePrepared, stateDraining, stateRunning, stateChecking, OK, Busy, Skipped} {
		f.Add(encode(reply{State: statePrepared, NeedsSignature: state == OK}), encode(reply{State: state, Elapsed: -1, ExitStatus: new(1)}))
	}
	f.Fuzz(func(t *testing.T, toPrepare, toOthers []byte) {
		inWorld(t, 1, func(w *world) {
			c, released := w.command("deploy"), false
			c.Relay = func(_ context.Context, _ string, body []byte) ([]byte, error) {
				if q, _ := decode[request](body); q.Step == stepStart || q.Step == stepWait {
					released = true
					return encode(relayed{Reply: toOthers}), nil
				}
				return encode(relayed{Reply: toPrepare}), nil
			}
			ctx, cancel := context.WithTimeout(w.t.Context(), 2*contactTimeout)
			defer cancel()
			err := c.Run(ctx)
			if o := c.results["n0"].Outcome; err != nil || (!o.isRefusal() && !(released && o.Started())) {
				w.t.Errorf("outcome %q, %v; released: %v", o, err, released)
			}
		})
	})
}
