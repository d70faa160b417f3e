package eventbus

import (
	"strconv"
	"testing"

	"serf/sim/testutil"
)

func TestPacerKeepsTheOrderOfABurst(t *testing.T) {
	var p Pacer
	for i := range 1000 {
		if err := p.Push(PendingEvent{Name: strconv.Itoa(i)}); err != nil {
			t.Fatal(err)
		}
	}
	inFlight, next := 0, 0
	for count := testutil.LoopLimit(t, 1000); p.Len() > 0; count() {
		for d, ok := p.Next(inFlight); ok; d, ok = p.Next(inFlight) {
			if want := strconv.Itoa(next); d.Name != want {
				t.Fatalf("got %s, want %s", d.Name, want)
			}
			next++
			inFlight++
		}
		if inFlight > InFlightMax {
			t.Fatalf("%d in flight", inFlight)
		}
		inFlight -= 10
	}
	if next != 1000 || p.bytes != 0 {
		t.Errorf("%d came out, want 1000; %d bytes are left, want 0", next, p.bytes)
	}
}

func TestFullPacerRejectsEvents(t *testing.T) {
	for limit, payload := range map[int]int{PendingEventsMax: 1, PendingBytesMax / 1024: 1024} {
		var p Pacer
		d := PendingEvent{Payload: make([]byte, payload)}
		for range limit {
			if err := p.Push(d); err != nil {
				t.Fatal(err)
			}
		}
		wantError(t, "Push", p.Push(d), ErrQueueFull)
		if p.Len() != limit {
			t.Errorf("%d of %d bytes wait, want %d", p.Len(), payload, limit)
		}
	}
}

func TestPacerKeepsACopyOfThePayload(t *testing.T) {
	var p Pacer
	payload := []byte("x")
	p.Push(PendingEvent{Payload: payload})
	clear(payload)
	e, _ := p.Next(0)
	testutil.Want(t, "payload", string(e.Payload), "x")
}

func TestClearedPacerSendsNothing(t *testing.T) {
	var p Pacer
	p.Push(PendingEvent{Name: "a"})
	cleared := p.Clear()
	_, sent := p.Next(0)
	testutil.Want(t, "cleared", cleared, 1)
	testutil.Want(t, "sent", sent, false)
}
