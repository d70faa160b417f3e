package doctor

import (
	"time"

	"serf/agent/internal/diag"
	"serf/swim"
)

// A firewall that tracks connections takes all packets between two gossip ports for replies, as
// long as both members send. Only a packet from a new port shows whether it admits new flows.

// newFlowEvery is the number of ticks between pings from new ports. Each of them takes an entry in
// the connection tables on its way.
const newFlowEvery = 2

// flowTest sends packets from new ports in one direction.
type flowTest struct {
	packets    series // those that are known to be sent
	impossible bool   // the sender cannot send them
}

func (f *flowTest) hasResult() bool { return f.impossible || f.packets.acked() }

// testNewFlow sends the next ping from a new port to t. Its ack goes to the advertised address.
func (r *round) testNewFlow(t *target) {
	test := &t.flowThere
	if test.hasResult() || !r.isDue(test.packets, max(r.ticksBetweenPackets(t), newFlowEvery)) {
		return
	}
	sequence, p := r.expect(t)
	if test.impossible = r.access.SendFromNewPort(t.addr, r.ping(t, 0)(sequence)) != nil; !test.impossible {
		test.packets = append(test.packets, p)
	}
}

// testNewFlowBack asks t for its next packet from a new port.
func (r *round) testNewFlowBack(t *target) {
	test := &t.flowBack
	if test.hasResult() || !r.isStreamDue(&t.flowRequest, streamInterval) {
		return
	}
	sequence, p := r.expect(t)
	p.viaStream = true
	m := swim.Ping{Sequence: sequence, Node: []byte(t.name), Source: r.local.advertised, SourceNode: []byte(r.local.name)}
	r.open(t, &t.flowRequest, streamInterval, diag.Ping(&m, diag.WantPacket, 0), func(reply diag.Reply) {
		switch {
		case p.acked, reply.Report != nil && reply.Report.Callback == diag.Sent:
			p.sent, test.packets = time.Now(), append(test.packets, p)
		case reply.Report != nil:
			test.impossible = true
		}
	})
}
