package sim

import (
	"testing"
	"time"
)

func TestFaultsDoNotChangeRandomNumbers(t *testing.T) {
	fates := func(n Network, group []int) []fate {
		n.group = group
		d := &dice{7, 7}
		var all []fate
		for range 100 {
			all = append(all, n.draw(d, 0, 1))
		}
		return all
	}
	lossy := lan
	lossy.Loss = 0.5
	calm, stormy, cut := fates(lan, []int{0, 0}), fates(lossy, []int{0, 0}), fates(lan, []int{0, 1})
	lost := 0
	for i := range calm {
		if calm[i].delay != stormy[i].delay || calm[i].delay != cut[i].delay {
			t.Fatalf("draw %d: delays %v, %v, %v differ", i, calm[i].delay, stormy[i].delay, cut[i].delay)
		}
		if calm[i].lost || !cut[i].lost {
			t.Errorf("draw %d: lost %v without faults, %v across a cut", i, calm[i].lost, cut[i].lost)
		}
		if stormy[i].lost {
			lost++
		}
	}
	if lost < 30 || lost > 70 {
		t.Errorf("%d of 100 packets lost at 50 %% loss", lost)
	}
}

func TestStreamsWaitForRetransmissions(t *testing.T) {
	n := Network{Loss: 0.5, Resend: true}
	d := &dice{7, 8}
	const draws = 10_000
	prompt, once, longest := 0, 0, time.Duration(0)
	for range draws {
		held := n.sending(d, 0, 1)
		switch held {
		case 0:
			prompt++
		case resendData:
			once++
		}
		longest = max(longest, held)
	}
	if prompt < draws*47/100 || prompt > draws*53/100 || once < draws*22/100 || once > draws*28/100 {
		t.Errorf("of %d segments at 50 %% loss, %d arrived immediately and %d after one retransmission, want half and a quarter", draws, prompt, once)
	}
	if longest < time.Second || longest > 3*time.Minute {
		t.Errorf("the longest delay is %v", longest)
	}
	n.Loss, n.rules = 0, []*Rule{{From: []int{1}, To: []int{0}, Loss: 0.5}}
	backwards := 0
	for range 1000 {
		if n.sending(d, 0, 1) != 0 {
			t.Fatal("loss in the opposite direction delays data")
		}
		if n.connecting(d, 0, 1) != 0 {
			backwards++
		}
	}
	if backwards < 400 || backwards > 600 {
		t.Errorf("a loss of 50 %% in the opposite direction delayed %d of 1000 handshakes", backwards)
	}
	n.Resend = false
	if n.connecting(d, 0, 1) != 0 {
		t.Error("a handshake is delayed without Resend")
	}
}
