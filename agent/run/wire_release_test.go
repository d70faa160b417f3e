package run

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/sshsig/sshsigtest"
	"serf/sim/testutil"
)

// newRecord returns a record of v1 for http, and its temporary key.
func newRecord(signer sshsigtest.Key) (*signedRecord, ed25519.PrivateKey) {
	base, _ := Release{Command: Command{Service: "http", Payload: []byte("v1"), Batch: 1, Drain: time.Second, WaitHealthy: time.Second}}.newRunner()
	m := base.manifest
	return &signedRecord{m, base.Payload, signer.SignFile(m.namespace(), m.message()), ed25519.Sign(base.key, commitMessage(m.digest()))}, base.key
}

func TestChangedRecordIsDenied(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		signed := func(change func(*signedRecord)) func(*signedRecord) {
			return func(r *signedRecord) {
				change(r)
				r.Signature = s.alice.SignFile(r.Run.namespace(), r.Run.message())
			}
		}
		commit := func(r *signedRecord) Outcome {
			return s.send("n1", &request{Version: releaseVersion, Step: stepCommit, Member: "n1", Service: "http", Record: encode(r)}).State
		}
		for name, change := range map[string]func(*signedRecord){
			"version":      func(r *signedRecord) { r.Version = []byte("v0") },
			"stamp":        func(r *signedRecord) { r.Run.Release.Stamp++ },
			"time":         func(r *signedRecord) { r.Run.Release.Time++ },
			"batch":        func(r *signedRecord) { r.Run.Release.Batch++ },
			"min-up":       func(r *signedRecord) { r.Run.Release.MinUp++ },
			"drain":        func(r *signedRecord) { r.Run.Drain++ },
			"wait-healthy": func(r *signedRecord) { r.Run.Release.WaitHealthy++ },
			"healthy-for":  func(r *signedRecord) { r.Run.Release.HealthyFor++ },
			"no signature": func(r *signedRecord) { r.Signature = nil },
			"other key":    func(r *signedRecord) { r.Signature = sshsigtest.NewKey().SignFile(r.Run.namespace(), r.Run.message()) },
			"a run":        signed(func(r *signedRecord) { r.Run.Release = nil }),
			"a stop":       signed(func(r *signedRecord) { r.Run.Stop = true }),
			"no batch":     signed(func(r *signedRecord) { r.Run.Release.Batch = 0 }),
			"namespace":    signed(func(r *signedRecord) { r.Run.Name = "deploy" }),
			"service":      signed(func(r *signedRecord) { r.Run.Name, r.Run.Tags = "release:api", withService(nil, "api") }),
			"unsafe version": signed(func(r *signedRecord) {
				hash := sha256.Sum256([]byte("../x"))
				r.Version, r.Run.PayloadHash = []byte("../x"), hash[:]
			}),
		} {
			r, key := newRecord(s.alice)
			change(r)
			r.Commit = ed25519.Sign(key, commitMessage(r.Run.digest()))
			wantValue(s.t, name, commit(r), Denied)
		}
		r, _ := newRecord(s.alice)
		wantValue(s.t, "without a commit", commit(&signedRecord{r.Run, r.Version, r.Signature, nil}), Denied)
		wantValue(s.t, "the wanted version", s.servers[1].status().Wanted, "")
		wantValue(s.t, "unchanged", commit(r), OK)
	})
}

func TestStartOfAReleaseCannotBeReused(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		var start request
		c := s.release("v1")
		c.onStart(func(q *request, pass func(*request) *reply) *reply {
			start = *q
			undo, unsigned := *q, *q
			undo.Step, unsigned.Signature = stepUndo, nil
			wantValue(s.t, "as an undo", pass(&undo).State, Denied)
			wantValue(s.t, "without the signature", pass(&unsigned).State, Denied)
			return pass(q)
		})
		c.want(0, "n0 ok", "n1 ok")
		s.send(start.Member, &start)
		s.Pass(10 * time.Second)
		s.wantStarts("n0 http v1", "n1 http v1")
	})
}

func FuzzRecord(f *testing.F) {
	r, _ := newRecord(sshsigtest.NewKey())
	f.Add(encode(r))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := decodeRecord(b, "http"); err == nil {
			again, err := decodeRecord(r.toRecord("").Signed, "http")
			if err != nil || again.toRecord("").Release != r.toRecord("").Release || string(r.Version) != "v1" {
				t.Errorf("%+v became %+v: %v", r, again, err)
			}
		}
	})
}

// FuzzReleaseReply gives a command the same reply to each question, and another to each start.
func FuzzReleaseReply(f *testing.F) {
	for _, state := range []Outcome{OK, Skipped, stateChecking} {
		f.Add(encode(reply{Status: &release.Status{Health: release.Serving, Failed: []string{"x"}}}),
			encode(reply{State: state, Install: &release.Result{Outcome: release.Busy}}))
	}
	f.Fuzz(func(t *testing.T, toQuestions, toOthers []byte) {
		inReleaseSite(t, 1, func(s *releaseSite) {
			c := s.release("v1")
			c.Timeout = 3 * time.Second
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				switch q, _ := decode[request](body); q.Step {
				case stepStatus, stepCommit:
					return encode(relayed{Reply: toQuestions}), nil
				case stepPrepare:
					return s.relay(ctx, member, body), nil
				}
				return encode(relayed{Reply: toOthers}), nil
			}
			// No fixed reply has the stamp of this release.
			if summary, err := (Release{Command: c.Command}).Run(s.t.Context()); err != nil || summary.ExitStatus == 0 || summary.Committed {
				s.t.Errorf("got %+v, %v", summary, err)
			}
		})
	})
}

// An unsupported server blocks a release, but one that shuts down during the question must not.
func TestClosedStreamOfADepartedServerIsNotUnsupported(t *testing.T) {
	for isGone, want := range map[bool]release.Outcome{false: release.Unsupported, true: release.Unreachable} {
		synctest.Test(t, func(t *testing.T) {
			relay := func(context.Context, string, []byte) ([]byte, error) {
				return encode(relayed{Error: "EOF", Closed: true, Gone: isGone}), nil
			}
			got, _ := newCaller(relay, func() {}, 1).askServer(t.Context(), newQuestion("http", release.Question{Server: "n1"}))
			testutil.Want(t, "outcome", got.Refusal.Outcome, want)
		})
	}
}
