package releasemember_test

import (
	"crypto/ed25519"
	"crypto/sha256"
	"testing"
	"time"

	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestChangedRecordIsDenied(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		signed := func(change func(*wire.SignedRecord)) func(*wire.SignedRecord) {
			return func(r *wire.SignedRecord) {
				change(r)
				r.Signature = s.Alice.SignFile(r.Run.Namespace(), r.Run.Message())
			}
		}
		commit := func(r *wire.SignedRecord) wire.Outcome {
			return s.Send("n1", &wire.Request{Version: wire.Version, Step: wire.StepCommit, Member: "n1", Service: "http", Record: wire.Encode(r)}).State
		}
		for name, change := range map[string]func(*wire.SignedRecord){
			"version":      func(r *wire.SignedRecord) { r.Version = []byte("v0") },
			"stamp":        func(r *wire.SignedRecord) { r.Run.Release.Stamp++ },
			"time":         func(r *wire.SignedRecord) { r.Run.Release.Time++ },
			"batch":        func(r *wire.SignedRecord) { r.Run.Release.Batch++ },
			"min-up":       func(r *wire.SignedRecord) { r.Run.Release.MinUp++ },
			"drain":        func(r *wire.SignedRecord) { r.Run.Drain++ },
			"wait-healthy": func(r *wire.SignedRecord) { r.Run.Release.WaitHealthy++ },
			"healthy-for":  func(r *wire.SignedRecord) { r.Run.Release.HealthyFor++ },
			"no signature": func(r *wire.SignedRecord) { r.Signature = nil },
			"other key": func(r *wire.SignedRecord) {
				r.Signature = sshsigtest.NewKey().SignFile(r.Run.Namespace(), r.Run.Message())
			},
			"a run":     signed(func(r *wire.SignedRecord) { r.Run.Release = nil }),
			"a stop":    signed(func(r *wire.SignedRecord) { r.Run.Stop = true }),
			"no batch":  signed(func(r *wire.SignedRecord) { r.Run.Release.Batch = 0 }),
			"namespace": signed(func(r *wire.SignedRecord) { r.Run.Name = "deploy" }),
			"service":   signed(func(r *wire.SignedRecord) { r.Run.Name, r.Run.Tags = "release:api", wire.WithService(nil, "api") }),
			"unsafe version": signed(func(r *wire.SignedRecord) {
				hash := sha256.Sum256([]byte("../x"))
				r.Version, r.Run.PayloadHash = []byte("../x"), hash[:]
			}),
		} {
			r, key := releasemember.NewRecord(s.Alice)
			change(r)
			r.Commit = ed25519.Sign(key, wire.CommitMessage(r.Run.Digest()))
			testutil.WantEqual(s.T, name, commit(r), wire.Denied)
		}
		r, _ := releasemember.NewRecord(s.Alice)
		testutil.WantEqual(s.T, "without a commit", commit(&wire.SignedRecord{Run: r.Run, Version: r.Version, Signature: r.Signature}), wire.Denied)
		testutil.WantEqual(s.T, "the wanted version", s.Servers[1].Status().Wanted, "")
		testutil.WantEqual(s.T, "unchanged", commit(r), wire.OK)
	})
}

func TestStartOfAReleaseCannotBeReused(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		var start wire.Request
		c := s.Release("v1")
		c.OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			start = *q
			undo, unsigned := *q, *q
			undo.Step, unsigned.Signature = wire.StepUndo, nil
			testutil.WantEqual(s.T, "as an undo", pass(&undo).State, wire.Denied)
			testutil.WantEqual(s.T, "without the signature", pass(&unsigned).State, wire.Denied)
			return pass(q)
		})
		c.Want(0, "n0 ok", "n1 ok")
		s.Send(start.Member, &start)
		s.Pass(10 * time.Second)
		s.WantStarts("n0 http v1", "n1 http v1")
	})
}

func FuzzRecord(f *testing.F) {
	r, _ := releasemember.NewRecord(sshsigtest.NewKey())
	f.Add(wire.Encode(r))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := wire.DecodeRecord(b, "http"); err == nil {
			again, err := wire.DecodeRecord(r.ToRecord("").Signed, "http")
			if err != nil || again.ToRecord("").Release != r.ToRecord("").Release || string(r.Version) != "v1" {
				t.Errorf("%+v became %+v: %v", r, again, err)
			}
		}
	})
}
