package ping_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

// firstAnswer is a purpose that ends its check with the first answer, and keeps the result.
type firstAnswer struct{ ended []ping.Check }

func (*firstAnswer) AppendReport(dst []byte) []byte { return dst }

func (*firstAnswer) Deadline(c *ping.Check) int64 {
	if c.Answered() {
		return 0
	}
	return c.End()
}

func (f *firstAnswer) Conclude(c *ping.Check) { f.ended = append(f.ended, *c) }

// fireNext advances the time to the next timer, and returns its key.
func fireNext(p *parttest.Parts) (sequence uint32) {
	p.Env.Advance(p.Env.Time(p.Env.Timers.Due()))
	_, sequence = p.Env.Timers.Pop()
	return sequence
}

func TestCheckTriesOtherPathsAfterHalfOfItsTime(t *testing.T) {
	p, purpose := parttest.New(4), new(firstAnswer)
	p.Pings.Start(1, parttest.Info(1), purpose, int64(time.Second), false)
	testutil.Want(t, "first packets", len(p.Take(effect.Packet)), 1)
	sequence := fireNext(p)
	p.Pings.Fire(sequence)
	testutil.Want(t, "time", p.Env.Now(), int64(time.Second/2))
	testutil.Want(t, "packets to two helpers and the member", len(p.Take(effect.Packet)), 3)
	testutil.Want(t, "streams", p.Streams.Len(), 1)

	p.Pings.OnAck(parttest.Info(9).Addr, &wire.Ack{Sequence: sequence})
	testutil.Want(t, "results after the ack of a stranger", len(purpose.ended), 0)
	p.Pings.OnAck(parttest.Info(2).Addr, &wire.Ack{Sequence: sequence})
	if len(purpose.ended) != 1 || !purpose.ended[0].Acked() || purpose.ended[0].Direct() {
		t.Errorf("got %+v, want one result with the ack of a helper", purpose.ended)
	}
	testutil.Want(t, "streams afterwards", p.Streams.Len(), 0)
	testutil.Want(t, "timers afterwards", p.Env.Timers.Keyed(), 0)
}

func TestUnansweredCheckChangesNoMember(t *testing.T) {
	p, purpose := parttest.New(4), new(firstAnswer)
	p.Pings.Start(1, parttest.Info(1), purpose, int64(time.Second), false)
	for p.Env.Timers.Keyed() > 0 {
		p.Pings.Fire(fireNext(p))
	}
	if len(purpose.ended) != 1 || purpose.ended[0].Answered() {
		t.Errorf("got %+v, want one result without an answer", purpose.ended)
	}
	testutil.Want(t, "alive members", p.Table.Count(table.Alive), 4)
}

func TestProxiedPingSendsANackAndStillForwardsTheAck(t *testing.T) {
	p := parttest.New(3)
	request := wire.IndirectPing{Sequence: 7, Target: parttest.Info(2).Addr, Node: []byte("m2"), WantNack: true}
	testutil.Want(t, "error", p.Pings.OnIndirectPing(parttest.Info(1).Addr, wire.AppendIndirectPing(nil, &request)), nil)
	sequence := fireNext(p)
	p.Pings.FireProxied(sequence)
	p.Pings.OnAck(parttest.Info(2).Addr, &wire.Ack{Sequence: sequence})
	var sent []string
	for _, e := range p.Take(effect.Packet) {
		sent = append(sent, fmt.Sprint(wire.MessageType(e.Batch.Body[0]), " to ", e.To.Addr()))
	}
	testutil.Want(t, "packets", strings.Join(sent, ", "), "ping to 10.0.0.2, nack to 10.0.0.1, ack to 10.0.0.1")
}
