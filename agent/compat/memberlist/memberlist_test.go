package memberlist

import (
	"bytes"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestProfilesAreThoseOfHashiCorp(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for got, want := range map[*Config]Config{
		DefaultLANConfig(): {
			ProbeInterval: s, ProbeTimeout: 500 * ms, TCPTimeout: 10 * s, GossipInterval: 200 * ms, GossipToTheDeadTime: 30 * s,
			PushPullInterval: 30 * s, GossipNodes: 3, IndirectChecks: 3, SuspicionMult: 4, RetransmitMult: 4,
		},
		DefaultWANConfig(): {
			ProbeInterval: 5 * s, ProbeTimeout: 3 * s, TCPTimeout: 30 * s, GossipInterval: 500 * ms, GossipToTheDeadTime: 60 * s,
			PushPullInterval: 60 * s, GossipNodes: 4, IndirectChecks: 3, SuspicionMult: 6, RetransmitMult: 4,
		},
		DefaultLocalConfig(): {
			ProbeInterval: s, ProbeTimeout: 200 * ms, TCPTimeout: s, GossipInterval: 100 * ms, GossipToTheDeadTime: 15 * s,
			PushPullInterval: 15 * s, GossipNodes: 3, IndirectChecks: 1, SuspicionMult: 3, RetransmitMult: 2,
		},
	} {
		want.BindAddr, want.BindPort, want.AdvertisePort = "0.0.0.0", 7946, 7946
		want.GossipVerifyIncoming, want.GossipVerifyOutgoing = true, true
		testutil.WantEqual(t, "profile", *got, want)
	}
}

func TestOnlyThreeKeyLengthsAreValid(t *testing.T) {
	for n := range 65 {
		if err := ValidateKey(make([]byte, n)); (err == nil) != (n == 16 || n == 24 || n == 32) {
			t.Errorf("%d bytes: got the error %v", n, err)
		}
	}
}

func TestKeyringHasThePrimaryKeyFirst(t *testing.T) {
	first, second := bytes.Repeat([]byte{1}, 16), bytes.Repeat([]byte{2}, 16)
	k, err := NewKeyring([][]byte{first, second}, second)
	testutil.Require(t, err)
	k.GetKeys()[0][0] = 9
	testutil.WantEqual(t, "keys", k.GetKeys(), [][]byte{second, first})
	testutil.Want(t, "keys of the zero Keyring", len(new(Keyring).GetKeys()), 0)
	for _, primary := range [][]byte{nil, []byte("short")} {
		if _, err := NewKeyring([][]byte{first}, primary); err == nil {
			t.Errorf("no error for the primary key %q", primary)
		}
	}
}

func TestKeyringAcceptsTheSameKeysAsTheAgent(t *testing.T) {
	samples := [][]byte{nil, []byte("short"), make([]byte, 16), make([]byte, 24), make([]byte, 32)}
	lists := [][][]byte{nil}
	for _, first := range samples {
		for _, second := range samples {
			lists = append(lists, [][]byte{first, second})
		}
	}
	for _, primary := range samples {
		for _, keys := range lists {
			got, err := NewKeyring(keys, primary)
			want, wantErr := envelope.NewKeyring(keys, primary)
			testutil.Want(t, "error", err, wantErr)
			if err == nil {
				testutil.WantEqual(t, "keys", got.GetKeys(), want.Keys())
			}
		}
	}
}
