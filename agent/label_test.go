package agent

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/transport"
	"serf/transport/envelope"
)

// longestPacket is a transport that records the length of its longest packet.
type longestPacket struct {
	transport.Transport
	bytes atomic.Int64
}

func (p *longestPacket) WriteBatch(packets []transport.Outgoing) (int, error) {
	for _, o := range packets {
		p.bytes.Store(max(p.bytes.Load(), int64(len(o.Data))))
	}
	return p.Transport.WriteBatch(packets)
}

// Each state of the cluster lasts long enough for push/pulls and for failures to be reported.
func TestLabelIsIntroducedAndRemovedWithoutLoss(t *testing.T) {
	label := strings.Repeat("x", envelope.LabelBytesMax)
	for name, ring := range map[string]*Keyring{"plain": nil, "encrypted": testKeyring(t, 'k')} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				first := &longestPacket{Transport: w.endpoint(1)}
				all := w.cluster(3, func(c *Config) {
					c.Keyring, c.Envelope.Compression = ring, false
					if c.Cluster.Swim.Name == "n1" {
						c.Transport = first
					}
				})
				events := 0
				for _, step := range []envelope.Config{
					{Label: label, LabelMode: envelope.LabelAccept}, {Label: label, LabelMode: envelope.LabelSend}, {Label: label},
					{Label: label, LabelMode: envelope.LabelSend}, {Label: label, LabelMode: envelope.LabelAccept}, {},
				} {
					for _, a := range all {
						mustSucceed(t, a.SetLabel(step.Label, step.LabelMode))
						for range 9 {
							mustSucceed(t, all[events%3].UserEvent(t.Context(), "e", fmt.Appendf(nil, "%400d", events), false))
							events++
						}
						w.pass(35 * time.Second)
						for _, b := range all {
							if n := countLines(b.log, "[WARN]") + countLines(b.log, "[ERR]") + countLines(b.log, "Suspect"); n > 0 {
								t.Fatalf("log of %s:\n%s", b.Name(), strings.Join(lines(b.log), "\n"))
							}
						}
					}
				}
				for _, a := range all {
					if got := countLines(a.log, "Received event: user-event: e"); got != events {
						t.Errorf("%s has received %d of %d events", a.Name(), got, events)
					}
				}
				if got := first.bytes.Load(); got > 1400 || got < 1000 {
					t.Errorf("the longest packet has %d bytes, want a full one of at most 1400", got)
				}
			})
		})
	}
}

func TestWrongLabelIsExplainedOnBothSides(t *testing.T) {
	for _, tt := range []struct{ from, to, err, log string }{
		{"", "prod", "remote error: wrong or missing cluster label (this agent sends no cluster label; compare", `got none, want "prod"`},
		{"te\nst", "prod", `wrong or missing cluster label (this agent sends the cluster label "te\nst"`, `got "te\nst", want "prod"`},
		{"test", "", `(this agent sends the cluster label "test"; the peer may not have a label`, `got "test", want none`},
	} {
		for _, ring := range []*Keyring{nil, testKeyring(t, 'k')} {
			withWorld(t, func(t *testing.T, w *world) {
				a := w.start(1, func(c *Config) { c.Keyring, c.Envelope.Label = ring, tt.from })
				b := w.start(2, func(c *Config) { c.Keyring, c.Envelope.Label = ring, tt.to })
				if _, err := a.Join(t.Context(), []string{addr(2).String()}, false); !strings.Contains(fmt.Sprint(err), tt.err) {
					t.Errorf("%q joins %q: got %v, want %s", tt.from, tt.to, err, tt.err)
				}
				if _, err := a.TestPath(t.Context(), PathTest{To: addr(2), Timeout: time.Second}); err == nil {
					t.Errorf("%q gets an ack of %q", tt.from, tt.to)
				}
				w.wantLine(b, "failed to receive: label mismatch: "+tt.log+" from=10.0.0.1:")
				w.wantLine(b, "dropped packet: label mismatch: "+tt.log+" from=10.0.0.1:7946 (another cluster?")
			})
		}
	}
}

func TestSetLabelReportsMistakes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		if a.SetLabel(strings.Repeat("x", 256), envelope.LabelAccept) == nil || a.SetLabel("x", 9) == nil {
			t.Error("an invalid label or mode was accepted")
		}
		mustSucceed(t, a.SetLabel("prod", envelope.LabelSend))
		w.wantLine(a, `cluster label changed from none to "prod" (send)`)
		w.wantLine(a, "[WARN] agent: cluster label change skips a step")
		if got := a.Stats()["agent"]; got["cluster_label"] != "prod" || got["cluster_label_mode"] != "send" {
			t.Errorf("stats: got %v", got)
		}
	})
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
