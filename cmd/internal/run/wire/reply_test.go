package wire

import (
	"bytes"
	"math"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestOutputTailIsTheEndOfTheOutput(t *testing.T) {
	all := make([]byte, 4*OutputBytesMax)
	for i := range all {
		all[i] = byte(i % 251)
	}
	rapid.Check(t, func(t *rapid.T) {
		var o OutputTail
		written, reported := 0, int64(0)
		for range 10 {
			written = min(len(all), written+rapid.IntRange(0, 2*OutputBytesMax).Draw(t, "bytes"))
			start := max(0, written-OutputBytesMax)
			piece, offset := all[start:written], int64(start)
			if rapid.Bool().Draw(t, "only the new part") {
				piece, offset = OutputAfter(o.Total, piece, offset)
			}
			missing, added := o.Add(piece, offset)
			reported += missing + int64(len(added))
			if reported != int64(written) || o.Omitted() != int64(start) || !bytes.Equal(o.End, all[start:written]) {
				t.Fatalf("of %d bytes, %d are reported, %d omitted and %d kept", written, reported, o.Omitted(), len(o.End))
			}
		}
	})
}

func TestOutputAtAnImpossibleOffsetIsIgnored(t *testing.T) {
	var o OutputTail
	o.Add([]byte("abc"), 0)
	for offset, piece := range map[int64]string{-1: "12345", math.MaxInt64: "1", 0: "ab"} {
		if missing, added := o.Add([]byte(piece), offset); missing != 0 || added != nil {
			t.Errorf("at %d: got %q after %d missing bytes", offset, added, missing)
		}
	}
	testutil.Want(t, "output", string(o.End), "abc")
	testutil.Want(t, "omitted", o.Omitted(), 0)
}
