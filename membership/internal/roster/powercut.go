package roster

import (
	"time"

	"serf/membership/internal/env"
	"serf/membership/snapshot"
)

// noticeTime is how long a member may need to notice that all of its peers have lost power. It has
// to probe each of them itself.
const noticeTime = int64(10 * time.Minute)

// yieldToPowerCut returns o, the origin of the snapshot r, as it competes with those of hosts that
// crashed. leftAt is when the writer of r began to leave, if it did.
//
// A UPS stops one host gracefully, seconds after the others have lost power. Its list withholds
// them, and would hide a victim of the cut. Its later date proves nothing, because a quiet cluster
// writes no snapshots. So it wins only with evidence that the cluster outlived the crashed host: a
// Lamport time that this host missed, or a failure that it missed long before the leave.
func yieldToPowerCut(o origin, leftAt int64, r *snapshot.Recovered, e *env.Env) origin {
	if o.at == longAgo || !hasLeftPeers(r) {
		return o
	}
	// Each host of the watch has written its snapshot at these times, unless it had crashed before.
	written := e.At(startOfWatch(r.Watch))
	for _, target := range r.Failed {
		about := r.About[target.Name]
		failedAt := e.At(time.Unix(about.Since, 0))
		if !about.IsPrivate && failedAt < leftAt-noticeTime {
			written = max(written, failedAt)
		}
	}
	o.at = min(o.at, max(written, -ageMax+2*watchSlack)-2*watchSlack)
	return o
}

// watchToCompare returns the local watch as it competes with that of a peer.
//
// A host leaves an old site, and joins one that is five minutes old. With the date from
// yieldToPowerCut, its list would seem to precede that site, and would replace the site's own list.
func (m *Memory) watchToCompare(peer watch) watch {
	if !m.isCurrent && peer.hasBegun() && m.snapshotAt+watchSlack >= peer.since {
		m.watch.origin.at = m.snapshotAt // the peer compares with this from now on
	}
	return m.watch
}

// startOfWatch returns the time in a result of newWatchID.
func startOfWatch(id uint64) time.Time { return time.UnixMilli(int64(id >> 16)) }
