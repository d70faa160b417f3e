package repair_test

import (
	"math"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
)

// ackUnknown passes an ack whose digest neither confirms events nor starts a fetch.
func (s scene) ackUnknown(member int) {
	s.Wait(time.Second)
	s.ack(member, func(d *wire.Digest) { d.Clocks.Event = 0 })
}

// uploading returns a member that has sent large events, and has started an upload to member 1.
func uploading(t testing.TB, events int) scene {
	s := newScene(12, func(c *env.Settings) { c.User.BytesMax = eventbus.UserBytesMax })
	for range events {
		testutil.Require(t, s.Events.Accept(s.Now, eventbus.PendingEvent{Name: "large", Payload: make([]byte, 1500)}))
	}
	s.Events.SendPending(s.Now)
	s.ackUnknown(1)
	testutil.Want(t, "uploads before peers had time to download", s.Env.Stats.Fetches, 0)
	s.ackUnknown(1)
	testutil.Want(t, "the request is an upload", wire.IsUpload(s.Node.Sent), true)
	return s
}

func (s scene) unconfirmed() int { return len(s.Events.Unconfirmed(math.MaxInt)) }

func TestUploadContinuesWhileThePeerConfirms(t *testing.T) {
	s, peer := uploading(t, 6), newScene(2)
	s.finish(peer.replyTo(s), nil)
	testutil.Want(t, "unconfirmed events after the first part", s.unconfirmed(), 2)
	s.ackUnknown(2)
	s.finish(peer.replyTo(s), nil)
	s.ackUnknown(2)
	testutil.Want(t, "unconfirmed events", s.unconfirmed(), 0)
	testutil.Want(t, "uploads", s.Env.Stats.Fetches, 2)
	testutil.Want(t, "events of the peer", peer.Env.Stats.EventsFetched, 6)
	testutil.Want(t, "lost events", s.Env.Stats.EventLost, 0)
}

func TestUploadContinuesIfOffersOvertakeItsReply(t *testing.T) {
	s := uploading(t, 6)
	for range 4 {
		s.rp.OnOffer(s.Now, "m1", s.Events.Unconfirmed(1)[0])
	}
	s.finish(newScene(2).replyTo(s), nil)
	testutil.Want(t, "uploads before the next ack", s.Env.Stats.Fetches, 2)
}

// emptyReply is a reply to an upload that confirms no event.
const emptyReply = "\x40\x88\xa9AfterHash\x00\xaaAfterLTime\x00\xa6Events\x90\xa4From\x00" +
	"\xa4Node\xa0\xa4Sums\xa0\xa4Time\xcf\x00\x00\x01\xa2\xd5\x00\x00\x00\xa5Width\x00"

func TestUnconfirmedUploadGoesToTheNextPeer(t *testing.T) {
	leaving := newScene(2)
	leaving.Env.SetState(env.Leaving)
	for name, fail := range map[string]func(scene){
		"refused":       func(s scene) { s.finish(nil, errRefused) },
		"hung":          func(scene) {},
		"malformed":     func(s scene) { s.finish([]byte{64, 0xc1}, nil) },
		"empty":         func(s scene) { s.finish([]byte(emptyReply), nil) },
		"not joined":    func(s scene) { s.finish(newUnsynced(2).replyTo(s), nil) },
		"leaving":       func(s scene) { s.finish(leaving.replyTo(s), nil) },
		"another event": func(s scene) { s.finish(s.partUpTo(keyAt(9)), nil) },
	} {
		s := uploading(t, 3)
		fail(s)
		testutil.Want(t, name+": unconfirmed events", s.unconfirmed(), 3)
		testutil.Want(t, name+": uploads before the next ack", s.Env.Stats.Fetches, 1)
		s.ackUnknown(2)
		s.finish(newScene(2).replyTo(s), nil)
		testutil.Want(t, name+": unconfirmed events after the next peer", s.unconfirmed(), 0)
	}
}

func TestUploadsBecomeRareIfNoPeerConfirmsThem(t *testing.T) {
	s := uploading(t, 1)
	for range 63 {
		if s.rp.IsFetch(s.Node.Exchange) {
			s.finish([]byte(emptyReply), nil)
		}
		s.ackUnknown(1)
	}
	c := s.Env.Stats
	testutil.WantList(t, "uploads in 64 acks, failures, malformed replies",
		[]uint64{c.Fetches, c.FetchFailures, c.MessageMalformed}, 16+3, 0, 0)
}

func TestHungUploadsAreLimited(t *testing.T) {
	s := uploading(t, 1)
	s.ackUnknown(1)
	testutil.Want(t, "uploads to one peer", s.Env.Stats.Fetches, 1)
	for member := 2; member < 12; member++ {
		s.ackUnknown(member)
	}
	testutil.Want(t, "uploads to all peers", s.Env.Stats.Fetches, 8)
}

func TestOnlyTheFastestOfTwoUploadsContinues(t *testing.T) {
	s := uploading(t, 12)
	slow, reply := s.Node.Exchange, newScene(2).replyTo(s)
	s.ackUnknown(2)
	s.finish(reply, nil)
	s.Node.Exchange = slow
	s.finish(reply, nil)
	testutil.Want(t, "uploads", s.Env.Stats.Fetches, 3)
}

func TestUploadBeforeThePeersHistoryIsReported(t *testing.T) {
	s, peer := uploading(t, 4), newScene(2)
	peer.receive(peer.Settings.User.Window + 2)
	s.finish(peer.replyTo(s), nil)
	s.ackUnknown(1)
	testutil.Want(t, "lost events", s.Env.Stats.EventLost, 2)
	testutil.Want(t, "events of the peer", peer.Env.Stats.EventsFetched, 2)
}

// Whatever becomes of an upload on its way, no event is delivered twice, and each event stays
// unconfirmed, is stored by the peer, or is reported as lost. The peer may confirm a later event
// only if the request has lost the earlier ones, so the sender has a single event.
func FuzzUpload(f *testing.F) {
	upload := uploading(f, 1).Node.Sent
	for _, b := range [][]byte{upload, upload[:len(upload)/2], uploading(f, 4).Node.Sent, []byte(emptyReply)} {
		f.Add(b[1:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		s, peer := uploading(t, 1), newScene(2)
		s.Node.Sent = append([]byte{byte(eventbus.TypeFetch)}, body...)
		key := s.Events.Unconfirmed(1)[0]
		s.finish(peer.replyTo(s), nil)
		delivered := peer.Env.Stats.EventsFetched
		s.Events.OnAck(s.Now)
		if s.unconfirmed() == 0 && s.Env.Stats.EventLost == 0 && (peer.Events.Lacks(key) || peer.Events.Time() <= key.LTime) {
			t.Errorf("%x: the peer has confirmed an event that it lacks", body)
		}
		peer.replyTo(s)
		if stats, _ := peer.Events.Stats(); stats.LTimeRefused == 0 { // the first request may have moved the clock
			testutil.Want(t, "events after a repetition", peer.Env.Stats.EventsFetched, delivered)
		}
	})
}

// No reply can settle an event that the upload did not have.
func FuzzUploadReply(f *testing.F) {
	s := uploading(f, 6)
	f.Add(newScene(2).replyTo(s))
	f.Add(s.partUpTo(s.Events.Unconfirmed(6)[5]))
	f.Add([]byte(emptyReply))
	f.Fuzz(func(t *testing.T, reply []byte) {
		s := uploading(t, 6)
		s.finish(reply, nil)
		if s.unconfirmed() < 2 {
			t.Errorf("%x: %d unconfirmed events, want at least 2", reply, s.unconfirmed())
		}
	})
}
