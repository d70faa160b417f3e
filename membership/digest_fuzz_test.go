package membership

import (
	"testing"
	"time"

	"serf/membership/internal/wire"
	"serf/swim"
)

// Each reply is a valid push/pull.
func FuzzCompareReply(f *testing.F) {
	for _, sums := range []int{0, 7, 8, 8 * wire.RangesMax, 8*wire.RangesMax + 1} {
		f.Add(wire.AppendCompare(nil, &wire.CompareRequest{From: "n1", Node: "n0", Intent: 1, Sums: make([]byte, sums)}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		w := newCluster(t, 1, 3)
		w.run(15 * time.Second)
		h := w.hosts[0]
		if len(b) == 0 || b[0] != byte(wire.TypeCompare) || !h.repair.OnRequest(w.now, 1, b) {
			return
		}
		ack, err := swim.DecodeAck(h.NextEffect().Wire.Body)
		if err != nil {
			t.Fatal(err)
		}
		reply := ack.Payload
		if len(reply) == 0 {
			return
		}
		if s, err := swim.DecodeState(reply); err != nil || len(s.Members) > 3 {
			t.Errorf("%x: the reply is %+v, %v", b, s, err)
		}
	})
}
