package wire

import (
	"math"
	"slices"
	"testing"

	"serf/sim/testutil"
)

// An accepted Digest must be the same after encoding and decoding, also with additional bytes.
func FuzzDecodeDigest(f *testing.F) {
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
		var d Digest
		var ok bool
		testutil.CheckMemory(t, len(b), func() { d, ok = DecodeDigest(b) })
		if !ok {
			return
		}
		encoded := AppendDigest(nil, &d)
		for _, b := range [][]byte{encoded, append(encoded, 0xff)} {
			if again, ok := DecodeDigest(b); !ok || again != d {
				t.Errorf("%x: got %+v, %v, want %+v", b, again, ok, d)
			}
		}
	})
}
