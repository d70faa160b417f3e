package membership

import (
	"math"
	"slices"
	"testing"

	"serf/sim/testutil"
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
