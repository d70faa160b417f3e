package broadcast

import "testing"

func TestOldNamesStillCountAndBoost(t *testing.T) {
	q, queued := New(Config{RetransmitMult: 2}), 0
	q.CountIn(&queued)
	push(t, q, "a", labelled("a", 4), false)
	q.Insist("a")
	transmits := 0
	for ; queued > 0; transmits++ {
		q.Take(new(Batch), 0, 100, 1)
	}
	if want := 2 * TransmitLimit(2, 1); transmits != want {
		t.Errorf("got %d transmits, want %d", transmits, want)
	}
}
