package swim

import "net/netip"

// sendPing adds a packet that contains a ping. More messages can be appended.
func (pg *pinger) sendPing(info *Info, sequence uint32, digest []byte) *Effect {
	e := pg.env.Out.PacketTo(info)
	e.Batch.Body = pg.encodePing(e.Batch.Body, sequence, info.Name, digest)
	e.EndMessage()
	return e
}

// encodePing appends a ping for the named member.
func (pg *pinger) encodePing(dst []byte, sequence uint32, name string, digest []byte) []byte {
	return AppendPing(dst, &Ping{
		Sequence: sequence, Node: []byte(name), Source: pg.env.Addr(), SourceNode: pg.env.NameBytes(), Digest: digest,
	})
}

// sendAck adds a packet that contains an ack. When the local member has left, it adds the leave, so
// that departure checks end immediately.
func (pg *pinger) sendAck(to netip.AddrPort, checksum bool, m *Ack) *Effect {
	e := pg.env.Out.Packet(to)
	e.Checksum = checksum
	e.Batch.Body = AppendAck(e.Batch.Body, m)
	e.EndMessage()
	if pg.env.IsLeaving() {
		e.Batch.Body = AppendDead(e.Batch.Body, &DeadMessage{
			Incarnation: pg.table.Get(pg.table.Self()).Incarnation(), Node: pg.env.NameBytes(), From: pg.env.NameBytes(),
		})
		e.EndMessage()
	}
	return e
}

// sendNack reports to a requester that its target has not acked.
func (pg *pinger) sendNack(to netip.AddrPort, sequence uint32) {
	e := pg.env.Out.Packet(to)
	e.Batch.Body = AppendNack(e.Batch.Body, &Nack{Sequence: sequence})
	e.EndMessage()
	pg.send.AddBroadcasts(e)
}

// digestRequest returns the field Digest of a probe's ping. It is valid until the next digest.
func (pg *pinger) digestRequest() []byte {
	if pg.digester == nil {
		return nil
	}
	pg.cfg.Directory.digest = pg.digester.AppendRequest(pg.cfg.Directory.digest[:0])
	return pg.cfg.Directory.digest
}

// digestFor returns the field Digest of an ack. It is valid until the next digest. Members that
// send no request, such as those of HashiCorp Serf, get none.
func (pg *pinger) digestFor(request []byte) []byte {
	if pg.digester == nil || len(request) == 0 {
		return nil
	}
	pg.cfg.Directory.digest = pg.digester.AppendDigest(pg.cfg.Directory.digest[:0], request)
	return pg.cfg.Directory.digest
}
