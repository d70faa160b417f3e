package updates

import (
	"testing"
	"time"
)

func TestAckAfterAStallDoesNotDelayRetransmissions(t *testing.T) {
	for _, rtt := range []time.Duration{0, time.Millisecond} {
		p := peer{rtt: rtt}
		p.onAck(time.Minute, &ack{status: statusReady})
		if got := p.ackTimeout(); got >= StallTimeout {
			t.Errorf("after round trips of %v: a lost flight is repeated after %v", rtt, got)
		}
	}
}
