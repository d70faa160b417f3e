package agent

import (
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/eventbus"
	"serf/swim"
	"serf/transport/envelope"
)

// A cluster can change its cipher one member at a time. Meanwhile, events reach all members.
func TestMembersWithDifferentCiphersCommunicate(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		i := 0
		agents := w.cluster(3, func(c *Config) {
			c.Keyring = testKeyring(t, 'a')
			i++
			if i > 1 {
				c.Envelope.Cipher = envelope.XChaCha20
			}
		})
		var got []*collector
		for _, a := range agents {
			got = append(got, collectEvents(a, eventbus.FilterTypes(eventbus.User), nil))
		}
		for _, a := range agents {
			if err := a.UserEvent(t.Context(), "from-"+a.Name(), nil, false); err != nil {
				t.Fatal(err)
			}
		}
		w.pass(20 * time.Second)
		for j, c := range got {
			if n := len(c.all()); n != len(agents) {
				t.Errorf("events at member %d: got %d, want %d", j, n, len(agents))
			}
		}
		for j, want := range []string{"aes-gcm", "xchacha20-poly1305", "xchacha20-poly1305"} {
			stats := agents[j].Stats()["encryption"]
			if stats["cipher"] != want || stats["keys"] != "1" || stats["messages_sealed"] == "0" {
				t.Errorf("encryption of member %d: got %v, want cipher %s, one key and sealed messages", j, stats, want)
			}
		}
	})
}

func TestReplayedPacketsAndStreamsAreDropped(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })[0]
		outsider, sealer := w.endpoint(9), link.NewSealer(*a.link.Envelope())
		ping := swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte(a.Name())})
		packet, err := sealer.SealPacket(nil, a.Keyring(), ping, []uint16{uint16(len(ping))}, false)
		if err != nil {
			t.Fatal(err)
		}
		stream, err := sealer.SealStream(nil, a.Keyring(), ping, true)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			w.packet(outsider, 1, packet)
			if _, err := w.dial(outsider, 1).Write(stream); err != nil {
				t.Fatal(err)
			}
			w.pass(time.Second)
		}
		for counter, want := range map[string]string{"packets_replayed": "2", "streams_replayed": "2"} {
			if got := a.Stats()["trouble"][counter]; got != want {
				t.Errorf("%s: got %q, want %s", counter, got, want)
			}
		}
		w.checkWorks(a, 3)
	})
}

// Nonces are counters, so another host with the key can use the next nonces of a member first.
func TestStreamsWithNoncesOfAnotherMemberAreAccepted(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })[0]
		peer := w.endpoint(9)
		for sequence := range uint32(2) {
			sealer := envelope.NewSealer(*a.link.Envelope(), envelope.NewNonceCounter([envelope.NonceSeedBytes]byte{1}))
			ping := swim.AppendPing(nil, &swim.Ping{Sequence: sequence, Node: []byte(a.Name())})
			stream, err := sealer.SealStream(nil, a.Keyring(), ping, true)
			if err != nil {
				t.Fatal(err)
			}
			conn := w.dial(peer, 1)
			if _, err := conn.Write(stream); err != nil {
				t.Fatal(err)
			}
			if n, err := conn.Read(make([]byte, 100)); n == 0 {
				t.Errorf("ping %d: got no reply: %v", sequence, err)
			}
		}
	})
}
