package coordinate

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The same random operations are applied to the table and to a map.
func TestPeersMatchMapModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p peers
		model := map[uint32]time.Duration{}
		for range rapid.IntRange(1, 200).Draw(t, "commands") {
			// Many members share a slot of the index.
			number := rapid.Uint32Range(0, 60).Draw(t, "number") * 256
			if rapid.Float64().Draw(t, "what") < 0.3 {
				p.forget(number)
				delete(model, number)
				continue
			}
			rtt := time.Duration(rapid.IntRange(1, 1000).Draw(t, "rtt"))
			p.note(number, rtt)
			model[number] = rtt
		}
		if p.known != len(model) {
			t.Errorf("got %d known, want %d", p.known, len(model))
		}
		for number := range uint32(61) {
			is, want := p.lookup(number*256), model[number*256]
			if (is != nil) != (want != 0) || (is != nil && is.latency.samples[is.latency.len-1] != want) {
				t.Errorf("peer %d: got %+v, want a last round trip of %v", number, is, want)
			}
		}
	})
}
