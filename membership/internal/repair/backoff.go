package repair

import (
	"slices"
	"time"
)

// This file decides how soon a repair may follow one that has brought nothing, or has failed.

const (
	// matchesMin is the number of consecutive equal digests that end the backoff. Members may
	// differ for good, for example during a name conflict, and would then repair all the time.
	matchesMin = 4
	// retriesMax is the number of consecutive failed repairs that may be chance. After more of them,
	// the peer may refuse streams, or the local host may be unable to open any.
	retriesMax = 3
	// failingPeersMax is the number of peers that have a backoff of their own. If more of them fail,
	// all repairs are delayed, because a member behind a firewall would otherwise dial after each ack.
	failingPeersMax = 32
)

// backoff decides when a repair may start.
type backoff struct {
	delay, notBefore  int64
	matches, failures int // consecutive ones
}

// start reports whether a repair may start. The time until the next one doubles from least to most.
//
// During a name conflict, two members differ whatever they exchange, and would repair after each
// ack.
func (b *backoff) start(at, least, most int64) bool {
	if at < b.notBefore {
		return false
	}
	b.delay = min(max(2*b.delay, least), most)
	b.notBefore = at + b.delay
	return true
}

// onDigest notes whether a digest was equal to the local one.
func (b *backoff) onDigest(equal bool) {
	if !equal {
		b.matches = 0
		return
	}
	// One equal digest is not enough: the peer that differs for good may be probed next.
	b.matches++
	if b.matches >= matchesMin {
		*b = backoff{}
	}
}

// failingPeers holds the peers whose last stream for a repair has failed, the latest failure last.
//
// Suppose that twelve of sixteen members refuse streams. With one backoff for all, the failed
// fetches from them would delay those from the other four by minutes.
//
// If most members refuse streams, member lists can still take over 15 s to agree after an outage,
// and an event that only such members have waits for one of their push/pulls.
type failingPeers []failingPeer

type failingPeer struct {
	name string
	backoff
}

func (f failingPeers) index(name string) int {
	return slices.IndexFunc(f, func(p failingPeer) bool { return p.name == name })
}

// delays reports whether a repair with the named peer must wait.
func (f failingPeers) delays(at int64, name string) bool {
	i := f.index(name)
	return i >= 0 && at < f[i].notBefore
}

// remove removes the named peer, and returns its backoff.
func (f *failingPeers) remove(name string) (b backoff) {
	if i := f.index(name); i >= 0 {
		b = (*f)[i].backoff
		*f = slices.Delete(*f, i, i+1)
	}
	return b
}

// onRepaired adapts the backoffs to a repair with peer that has succeeded. learned reports that it
// has brought something new.
func (rp *Repairer) onRepaired(b *backoff, peer string, learned bool) {
	rp.failing.remove(peer)
	b.failures = 0
	if learned {
		// The difference was real, so the next one is repaired without a delay, too.
		*b = backoff{}
	}
}

// onRepairFailed delays the repairs with a peer that keeps failing. It allows one with another peer
// immediately.
//
// b is the backoff for all peers, of the comparisons or of the fetches.
func (rp *Repairer) onRepairFailed(now time.Time, b *backoff, peer string) {
	least := int64(rp.cfg.ProbeInterval) / 2
	own := rp.failing.remove(peer)
	own.failures++
	if own.failures > retriesMax {
		own.start(rp.env.At(now), least, max(least, int64(rp.cfg.PushPullInterval)))
	}
	rp.failing = append(rp.failing, failingPeer{peer, own})
	b.failures++
	areTooMany := len(rp.failing) > failingPeersMax
	if areTooMany {
		rp.failing = slices.Delete(rp.failing, 0, 1)
	}
	// The peer now has a backoff of its own, so the doubling of b for this repair is undone. b
	// keeps growing only if too many peers fail in a row: see failingPeersMax.
	if !areTooMany || b.failures <= failingPeersMax {
		b.delay, b.notBefore = b.delay/2, 0
	}
	if b.failures > retriesMax {
		// A firewall may block all streams of this member, so it depends on gossip. Its acks now
		// ask the cluster to repeat broadcasts, as for a member without digests.
		rp.env.SetPlainAcks(plainAcks)
	}
}
