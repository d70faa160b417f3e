package envelope

import (
	"errors"
	"fmt"
	"testing"

	"serf/sim/testutil"
)

// Each step exchanges packets and streams with itself and its neighbours, with any cipher.
func TestAdjacentLabelStepsCommunicate(t *testing.T) {
	steps := []Config{{}, {Label: "blue", LabelMode: LabelAccept}, {Label: "blue", LabelMode: LabelSend}, {Label: "blue"},
		{Label: "green", LabelMode: LabelSend}}
	accepts := []string{"yynnn", "yyyyn", "yyyyn", "nnyyn", "yynny"} // by receiver and sender
	for _, ring := range []*Keyring{nil, mustRing(t, key16)} {
		for _, cipher := range []Cipher{AESGCM, XChaCha20} {
			opener := NewOpener(Config{})
			for i, to := range steps {
				opener.SetLabel(to.Label, to.LabelMode)
				for j, from := range steps {
					from.Cipher = cipher
					var want error
					if accepts[i][j] == 'n' {
						want = ErrLabel
					}
					m, err := opener.OpenPacket(ring, sealOne(t, from, ring, "\x08hello"))
					if !errors.Is(err, want) || (err == nil && m.Label() != from.SentLabel()) {
						t.Errorf("packet from step %d to %d: got label %q, %v, want %v", j, i, m.Label(), err, want)
					}
					if err := exchange(from, to, ring); !errors.Is(err, want) {
						t.Errorf("stream from step %d to %d: got %v, want %v", j, i, err, want)
					}
				}
			}
		}
	}
}

// exchange sends a ping and its ack over a stream.
func exchange(from, to Config, ring *Keyring) error {
	transfer := func(s *Sealer, r *Scanner, message string, initiator bool) error {
		data, err := s.SealStream(nil, ring, []byte(message), initiator)
		if err == nil {
			_, _ = r.Feed(data) // Message returns the error
			_, err = r.Message()
		}
		return err
	}
	request := NewScanner(to, ring, true)
	if err := transfer(NewSealer(from, new(NonceCounter)), request, "\x00\x80", true); err != nil {
		return err
	}
	replier := NewSealer(to, new(NonceCounter))
	replier.SetLabel(request.Label())
	return transfer(replier, NewScanner(from, ring, false), "\x02\x80", false)
}

func TestLabelOfEncryptedPacketCannotBeRemoved(t *testing.T) {
	ring := mustRing(t, key16)
	packet := sealOne(t, Config{Label: "green"}, ring, "\x08hello")[labelOverhead("green"):]
	if _, err := NewOpener(Config{Label: "blue", LabelMode: LabelSend}).OpenPacket(ring, packet); !errors.Is(err, ErrNoKey) {
		t.Errorf("got %v, want %v", err, ErrNoKey)
	}
}

func TestLabelCanChangeWhileRunning(t *testing.T) {
	ring := mustRing(t, key16)
	s, o := NewSealer(Config{Label: "a", LabelMode: LabelAccept}, new(NonceCounter)), NewOpener(Config{Label: "a"})
	s.SetLabel("b")
	packet, _ := s.SealPacket(nil, ring, []byte(pingMessage), []uint16{2}, false)
	_, err := o.OpenPacket(ring, packet)
	testutil.Want(t, "with the old label", fmt.Sprint(err), `envelope: label: label mismatch: got "b", want "a"`)
	o.SetLabel("b", LabelSend)
	m, err := o.OpenPacket(ring, packet)
	testutil.Want(t, "error with the new label", err, nil)
	testutil.Want(t, "new label", m.Label(), "b")
	m, err = o.OpenPacket(ring, sealOne(t, Config{}, ring, pingMessage))
	testutil.Want(t, "error without a label", err, nil)
	testutil.Want(t, "missing label", m.Label(), "")
	cfg := Config{Label: "b"}
	testutil.Want(t, "accepted labels", cfg.AcceptsLabel("b"), true)
	testutil.Want(t, "accepted labels", cfg.AcceptsLabel(""), false)
	testutil.Want(t, "accepted labels", cfg.AcceptsLabel("a"), false)
	scanner := NewScanner(cfg, nil, true)
	scanner.Feed(sealStream(t, Config{Label: "a"}, nil, pingMessage))
	testutil.Want(t, "rejected label of a stream", scanner.Label(), "a")
}
