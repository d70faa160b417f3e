package membership

import (
	"math"
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim"
)

// An accepted digest must be the same after encoding and decoding, also with additional bytes.
func FuzzDecodeDigest(f *testing.F) {
	const sumsBytes = 20
	const most = math.MaxUint64
	sums := []byte("members:fail:events:")
	for _, b := range [][]byte{
		nil, sums,
		appendVarints(slices.Clone(sums), 1, 300, 5, 301, 7, 4),
		appendVarints(slices.Clone(sums), 1, 300, 5),
		appendVarints(slices.Clone(sums), most, most, most, most, most, most, 1),
		slices.Concat(sums, slices.Repeat([]byte{0xff}, 11)),
	} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var d digest
		var ok bool
		testutil.CheckMemory(t, len(b), func() { d, ok = decodeDigest(b) })
		if !ok {
			return
		}
		encoded := appendVarints(slices.Clone(b[:sumsBytes]), d.from, d.to-d.from, d.member, d.event, d.query, d.intent, d.plain)
		for _, b := range [][]byte{encoded, append(encoded, 0xff)} {
			if again, ok := decodeDigest(b); !ok || again != d {
				t.Errorf("%x: got %+v, %v, want %+v", b, again, ok, d)
			}
		}
	})
}

// Each reply is a valid push/pull.
func FuzzCompareReply(f *testing.F) {
	for _, sums := range []int{0, 7, 8, 8 * rangesMax, 8*rangesMax + 1} {
		f.Add(appendCompare(nil, &compareRequest{from: "n1", node: "n0", intent: 1, sums: make([]byte, sums)}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		w := newCluster(t, 1, 3)
		w.run(15 * time.Second)
		reply, err := w.hosts[0].compareReply(w.now, b)
		if err != nil || len(reply) == 0 {
			return
		}
		if s, err := swim.DecodeState(reply); err != nil || len(s.Members) > 3 {
			t.Errorf("%x: the reply is %+v, %v", b, s, err)
		}
	})
}
