package ping

import (
	"net/netip"
	"time"

	"serf/swim/internal/effect"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
	"serf/swim/msgpack"
)

// SendPing adds a packet that contains a ping. More messages can be appended.
func (pg *Pinger) SendPing(info *table.Info, sequence uint32, digest []byte) *effect.Effect {
	e := pg.env.Out.PacketTo(info)
	e.Batch.Body = pg.EncodePing(e.Batch.Body, sequence, info.Name, digest)
	e.EndMessage()
	return e
}

// EncodePing appends a ping for the named member.
func (pg *Pinger) EncodePing(dst []byte, sequence uint32, name string, digest []byte) []byte {
	return wire.AppendPing(dst, &wire.Ping{
		Sequence: sequence, Node: []byte(name), Source: pg.env.Addr(), SourceNode: pg.env.NameBytes(), Digest: digest,
	})
}

// sendAck adds a packet that contains an ack. When the local member has left, it adds the leave, so
// that departure checks end immediately.
func (pg *Pinger) sendAck(to netip.AddrPort, checksum bool, m *wire.Ack) *effect.Effect {
	e := pg.env.Out.Packet(to)
	e.Checksum = checksum
	e.Batch.Body = wire.AppendAck(e.Batch.Body, m)
	e.EndMessage()
	if pg.env.IsLeaving() {
		e.Batch.Body = wire.AppendDead(e.Batch.Body, &wire.DeadMessage{
			Incarnation: pg.table.Get(pg.table.Self()).Incarnation(), Node: pg.env.NameBytes(), From: pg.env.NameBytes(),
		})
		e.EndMessage()
	}
	return e
}

// sendNack reports to a requester that its target has not acked.
func (pg *Pinger) sendNack(to netip.AddrPort, sequence uint32) {
	e := pg.env.Out.Packet(to)
	e.Batch.Body = wire.AppendNack(e.Batch.Body, &wire.Nack{Sequence: sequence})
	e.EndMessage()
	pg.send.AddBroadcasts(e)
}

// Digester adds digests of the state to probes, so that members notice when they differ. The node
// does not interpret the bytes. Both methods must not change any state, and are called during
// inputs.
type Digester interface {
	// AppendRequest appends the field Digest of a probe's ping.
	AppendRequest(dst []byte) []byte
	// AppendDigest appends the field Digest of the ack for a ping with that request.
	AppendDigest(dst, request []byte) []byte
}

// DigestBuffer is memory for digests, which nodes in one goroutine can share.
type DigestBuffer struct{ b []byte }

// SetDigester makes probes request digests, and acks contain them.
func (pg *Pinger) SetDigester(d Digester) { pg.digester = d }

// HasDigester reports whether SetDigester was called.
func (pg *Pinger) HasDigester() bool { return pg.digester != nil }

// DigestRequest returns the field Digest of a probe's ping. It is valid until the next digest.
func (pg *Pinger) DigestRequest() []byte {
	if pg.digester == nil {
		return nil
	}
	pg.cfg.Digests.b = pg.digester.AppendRequest(pg.cfg.Digests.b[:0])
	return pg.cfg.Digests.b
}

// digestFor returns the field Digest of an ack. It is valid until the next digest. Members that
// send no request, such as those of HashiCorp Serf, get none.
func (pg *Pinger) digestFor(request []byte) []byte {
	if pg.digester == nil || len(request) == 0 {
		return nil
	}
	pg.cfg.Digests.b = pg.digester.AppendDigest(pg.cfg.Digests.b[:0], request)
	return pg.cfg.Digests.b
}

// PathTest is converted from swim.PathTest, which describes the fields.
type PathTest struct {
	Name                  string
	To                    netip.AddrPort
	Bytes                 int
	Stream, ReplyToSource bool
	Timeout               time.Duration
}

// TestPath starts t. The caller has checked that there is room.
func (pg *Pinger) TestPath(t PathTest) effect.Exchange {
	info := &table.Info{Name: t.Name, Addr: pg.cfg.Ports.Complete(t.To)}
	if t.Stream {
		sequence := pg.NewSequence()
		x, _ := pg.streams.Add(stream.Request{Kind: stream.PathTest, To: info.Addr, Sequence: sequence, Start: pg.env.Now()})
		e := pg.streams.Dial(x, info.Addr)
		e.Deadline = pg.env.Time(pg.env.Now() + int64(t.Timeout))
		e.Body = pg.appendTestPing(e.Body, sequence, &t)
		return x
	}
	x := pg.streams.NewNumber()
	sequence := pg.startPing(info, x, int64(t.Timeout))
	e := pg.env.Out.PacketTo(info)
	e.Probe = sequence
	e.Batch.Body = pg.appendTestPing(e.Batch.Body, sequence, &t)
	e.EndMessage()
	return x
}

// appendTestPing appends a ping with padding in an unknown field, which all members ignore. The
// padding is random, so that it cannot be compressed.
func (pg *Pinger) appendTestPing(dst []byte, sequence uint32, t *PathTest) []byte {
	m := wire.Ping{Sequence: sequence, Node: []byte(t.Name)}
	if !t.ReplyToSource {
		m.Source, m.SourceNode = pg.env.Addr(), pg.env.NameBytes()
	}
	start := len(dst)
	dst = wire.AppendPing(dst, &m)
	const overhead = 1 + len("Padding") + 3 // of the field
	padding := min(t.Bytes, pg.cfg.PacketBytesMax) - (len(dst) - start) - overhead
	if padding <= 0 {
		return dst
	}
	dst[start+1]++ // number of fields
	dst = msgpack.AppendRawBytes(dst, []byte("Padding"))
	random := make([]byte, padding)
	for i := range random {
		random[i] = byte(pg.env.Rand().Uint32())
	}
	return msgpack.AppendRawBytes(dst, random)
}

// OnUnsent ends a path test whose packet could not be sent.
func (pg *Pinger) OnUnsent(sequence uint32) {
	if p := pg.own[sequence]; p != nil && p.pathTest != 0 {
		pg.finishPathTest(sequence, p.info.Addr, ErrUnsent)
	}
}

// finishPathTest reports the result of a ping that was acked from an address, or could not be sent.
func (pg *Pinger) finishPathTest(sequence uint32, from netip.AddrPort, err error) {
	p := pg.own[sequence]
	pg.endPing(sequence, p)
	pg.env.Out.Event(effect.Event{
		Kind: effect.EventExchange, Exchange: p.pathTest, From: wire.Unmap(from), RTT: time.Duration(pg.env.Now() - p.start), Err: err,
	})
}
