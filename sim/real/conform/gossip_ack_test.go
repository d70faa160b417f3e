//go:build real

package conform

import (
	"net"
	"sync/atomic"
	"time"
)

// This file checks which messages count as the ack that an agent waits for.

var ackChecks = []check{
	{"13.3", "a-nack-is-no-ack", wire, inDetection,
		"A helper's nack does not end a probe successfully, although it has the probe's SeqNo.", func(t *trial) {
			a, p, helper := t.relayCluster()
			helper.follow(script{onMessage: func(m received) {
				if m.kind == typeIndirectPing {
					helper.sendTo(a.udpAddr(), message(typeNack, nack{decodeAs[indirectPing](m.body).SeqNo}))
				}
			}})
			p.setSilent(true, true)
			t.awaitAny("a suspect message about p1", p.isAccused(typeSuspect), p, helper)
		}},
	{"13.3", "other-stream-replies-are-no-ack", wire, inDetection,
		"Over a stream, only an ack with its SeqNo ends a probe: an ack with another number, a nack, an error message, the ping itself or a closed stream does not.", func(t *trial) {
			var peers []*peer
			for _, reply := range []func(seq uint32) []byte{
				func(seq uint32) []byte { return message(typeAck, ack{SeqNo: seq + 1<<16}) },
				func(seq uint32) []byte { return message(typeNack, nack{seq}) },
				func(uint32) []byte { return message(typeErr, errorReply{"no"}) },
				func(seq uint32) []byte { return message(typePing, ping{SeqNo: seq}) },
				func(uint32) []byte { return nil },
			} {
				a, p := t.cluster()
				p.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
					// The agent may have hung up.
					_ = p.write(conn, a.Node, reply(decodeAs[ping](r.body).SeqNo))
					return true
				}})
				p.setSilent(true, true)
				peers = append(peers, p)
			}
			for i, what := range []string{"an ack with another number", "a nack", "an error message", "a ping", "a closed stream"} {
				peers[i].await("a suspect message although it replies with "+what, peers[i].isAccused(typeSuspect))
			}
		}},
	{"13.3", "acks-count-until-the-probe-ends", wire, inDetection,
		"An ack from the target or a helper still ends a probe after the probe timeout, a nack and a closed stream.", func(t *trial) {
			a, p, helper := t.relayCluster()
			var probes atomic.Uint32
			helper.follow(script{onMessage: func(m received) {
				if m.kind != typeIndirectPing {
					return
				}
				seq, sender := decodeAs[indirectPing](m.body).SeqNo, either(probes.Add(1)%2 == 0, p, helper)
				helper.sendTo(a.udpAddr(), message(typeNack, nack{seq}))
				time.AfterFunc(150*time.Millisecond, func() { sender.sendTo(a.udpAddr(), message(typeAck, ack{SeqNo: seq})) })
			}})
			p.setSilent(true, true)
			t.timed(func() { p.expectNoSuspicion(a) })
		}},
	{"13.3", "a-hung-stream-delays-no-suspicion", wire, inDetection,
		"A probe ends after its interval, even if the ping over a stream is accepted and gets no reply within the stream timeout.", func(t *trial) {
			_, p := t.cluster(lanProfile)
			p.awaitPings(2)
			p.follow(script{onStream: func(_ streamRequest, conn net.Conn) bool { return hang(conn) }})
			start := time.Now()
			p.setSilent(true, true)
			t.timed(func() {
				took := p.await("a suspect message about itself", p.isAccused(typeSuspect)).at.Sub(start)
				t.expect(took < 7*time.Second, "a suspicion before the stream timeout of 10 s", took)
			})
		}},
	{"13.4", "only-the-targets-ack-is-passed-on", wire, inIndirect,
		"A helper sends a nack and no ack if the target replies with a nack, a ping, or an ack that has the number of the request or any other.", func(t *trial) {
			a, p, target := t.relayCluster()
			const requested = 1<<30 + 4242
			target.setSilent(true, true)
			target.follow(script{onMessage: func(m received) {
				if m.kind == typePing {
					seq := decodeAs[ping](m.body).SeqNo
					target.sendTo(a.udpAddr(), message(typeNack, nack{seq}), target.ping(a, seq),
						message(typeAck, ack{SeqNo: requested}), message(typeAck, ack{SeqNo: seq + 1<<16}))
				}
			}})
			p.send(a, message(typeIndirectPing, p.indirect(requested, target, true)))
			m := p.await("a nack", func(m received) bool { return isNack(requested)(m) || isAck(requested)(m) })
			t.expect(m.kind == typeNack, "a nack", m)
			p.letRun(a, 500*time.Millisecond)
			p.never("no ack", isAck(requested))
		}},
}
