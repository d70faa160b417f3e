package wire

import (
	"math"
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestOfferAndDownloadHaveTheDocumentedBytes(t *testing.T) {
	key := eventbus.EventKey{LTime: 7, Hash: 0x0102}
	testutil.Want(t, "offer", string(AppendOffer(nil, "a", key)),
		"\x01\x84\xa9EventHash\xcd\x01\x02\xaaEventLTime\x07\xa5LTime\x00\xa4Node\xa1a")
	testutil.Want(t, "download", string(AppendDownload(nil, []eventbus.EventKey{key})),
		"\x40\x81\xa4Keys\xb0\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x01\x02")
}

func FuzzDecodeOffer(f *testing.F) {
	offer := AppendOffer(nil, "a", eventbus.EventKey{LTime: math.MaxUint64, Hash: math.MaxUint64})
	f.Add(offer)
	f.Add(offer[:len(offer)/2])
	f.Add(AppendJoin(nil, JoinIntent{LTime: 3, Node: "a"}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var m JoinIntent
		var err error
		testutil.CheckMemory(t, len(b), func() { m, err = DecodeJoin(b) })
		if err != nil {
			return
		}
		m.LTime = 0
		if again, err := DecodeJoin(AppendOffer(nil, m.Node, m.Offer)); err != nil || again != m {
			t.Errorf("%x: got %+v, then %+v, %v", b, m, again, err)
		}
	})
}
