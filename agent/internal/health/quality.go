package health

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/views"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

const (
	// silenceProbes is the number of probe intervals without any message after which a failure
	// starts an isolation. It is shorter than the shortest suspicion. Waiting until all members
	// have failed would take minutes, since an isolated agent probes slowly.
	silenceProbes = 3
	// unheardProbes is the number of probe intervals without a reply that has the same effect. Only
	// replies show that peers hear this agent, but they are rare while most members are down. It is
	// shorter than a suspicion that no other member confirms.
	unheardProbes = 15
	// settleProbes is the number of probe intervals that missing members get to refute their
	// failure after the contact has returned.
	settleProbes = 5
	// pushPullTimeout limits the wait of AwaitPushPull. Without TCP, gossip is all that an agent has.
	pushPullTimeout = 10 * time.Second
)

// Qualities of a view. Package agent describes them.
const (
	Joined = iota
	Joining
	Rejected
	Isolated
)

// Rating is a view with its quality, and the sorted names of members that it may be wrong about.
type Rating struct {
	View    *membership.View
	Quality uint8
	Missing []string
}

// Rater derives the quality of views from contacts, joins and failures.
//
// An agent whose cable is pulled lists all other members as failed, and an agent that has just
// started lists none. A load balancer that believed either list would drop all its servers. Such a
// view is doubtful, and has another quality than Joined.
type Rater struct {
	latest        atomic.Pointer[Rating]
	probeInterval time.Duration
	failures      *Failures
	fewMembers    int // with fewer, a suspicion does not wait for confirmations

	// Only the event loop uses these fields.
	lastContact time.Time // of any peer
	lastReply   time.Time // of any peer
	hasFew      bool      // see fewMembers
	isSuspected bool      // by a peer, since lastReply
	returned    time.Time // first contact after the last silence
	pushPull    pushPullWait

	mu       sync.Mutex
	seeds    []string // those that may lead to other members
	expected bool     // any peer, also without seeds
}

// pushPullWait is the wait of AwaitPushPull. The zero value waits for nothing.
type pushPullWait struct {
	// isActive is set from AwaitPushPull until Rate ends the wait. Only Rate ends it, because the
	// view must then be rated again, even if it has not changed.
	isActive bool
	// deadline is when an active wait ends without a push/pull.
	deadline time.Time
	// hasMerged reports that there was a push/pull since the wait began.
	hasMerged bool
}

// isDue reports whether Rate must end the wait now.
func (w pushPullWait) isDue(now time.Time) bool {
	return w.isActive && (w.hasMerged || !now.Before(w.deadline))
}

// NewRater returns a rater that waits for the members of the snapshot in cfg, for seeds, and with
// expectPeers for any member.
//
// Until then, the list of a restarted agent contains only that agent, and must not pass for the
// whole cluster.
func NewRater(cfg *membership.Config, seeds []string, expectPeers bool, failures *Failures) *Rater {
	r := &Rater{probeInterval: cfg.Swim.ProbeInterval, failures: failures, seeds: slices.Clone(seeds), expected: expectPeers}
	r.fewMembers = cfg.Swim.SuspicionMult
	var missing []string
	if snapshot := cfg.Recovered; snapshot != nil {
		for _, m := range slices.Concat(snapshot.Alive, snapshot.Failed) {
			if m.Name != "" && m.Name != cfg.Swim.Name {
				missing = append(missing, m.Name)
			}
		}
		slices.Sort(missing)
	}
	r.store(Rating{Quality: Joining, Missing: slices.Compact(missing)})
	return r
}

// Latest returns the current rating. It must not be modified.
func (r *Rater) Latest() Rating { return *r.latest.Load() }

// store publishes v. A doubt ends when nothing is left to wait for.
//
// The first agent of a new cluster has no seeds and no snapshot. Its list is complete, and must not
// stay doubtful forever.
func (r *Rater) store(v Rating) {
	awaitsPeers := len(r.seeds) > 0 || r.expected
	if len(v.Missing) == 0 && (v.Quality == Isolated || !awaitsPeers) {
		v.Quality = Joined
	}
	r.latest.Store(&v)
}

// isSilent reports whether no peer has sent anything for silenceProbes, or replied for
// unheardProbes. Members that fail during such a silence may be healthy, because the local network
// may be what has failed.
//
// If a firewall drops the outgoing packets of this host, the others still ping it, and suspect it.
// The survivors of a power cut also get few replies, but do not suspect each other.
func (r *Rater) isSilent(now time.Time) bool {
	sinceReply := now.Sub(r.lastReply)
	switch {
	case now.Sub(r.lastContact) >= silenceProbes*r.probeInterval:
		return true
	case r.hasFew: // a suspicion would end before unheardProbes
		return sinceReply >= silenceProbes*r.probeInterval
	}
	return r.isSuspected && sinceReply >= unheardProbes*r.probeInterval
}

// NoteRefutation is called when a peer has reported the local member as suspect or dead.
func (r *Rater) NoteRefutation() { r.isSuspected = true }

// NotePacket is called for each valid message that a peer has sent in a packet.
func (r *Rater) NotePacket(now time.Time, message []byte) {
	r.note(now, len(message) > 0 && (swim.MessageType(message[0]) == swim.TypeAck || swim.MessageType(message[0]) == swim.TypeNack))
}

// NoteContact is called for each completed stream, which shows that a peer hears this agent.
func (r *Rater) NoteContact(now time.Time) { r.note(now, true) }

// note records a message. The first one after an outage does not make the view right yet, so it
// only starts the time that Rate waits for refutations.
func (r *Rater) note(now time.Time, isReply bool) {
	if r.isSilent(now) {
		r.returned = now
	}
	r.lastContact = now
	if isReply {
		r.lastReply, r.isSuspected = now, false
	}
}

// AwaitPushPull keeps the doubt of a new agent until NotePushPull, even if the view has peers.
//
// The cluster still gossips to an agent that restarts quickly. If one of ten members changes a tag,
// the agent lists only that member, and a run for all members would succeed without the others.
func (r *Rater) AwaitPushPull(now time.Time) {
	r.pushPull = pushPullWait{isActive: true, deadline: now.Add(pushPullTimeout)}
}

// NotePushPull is called when the member list of a peer has been merged.
func (r *Rater) NotePushPull() { r.pushPull.hasMerged = true }

// Rate publishes view with its quality. The event loop calls it after each iteration.
func (r *Rater) Rate(now time.Time, view *membership.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := *r.latest.Load()
	v := Rating{view, old.Quality, old.Missing}
	hasChanged := view != old.View
	if r.pushPull.isDue(now) {
		r.pushPull = pushPullWait{}
		hasChanged = true
	}
	if hasChanged {
		v.Quality, v.Missing = r.afterChange(now, old, view)
		r.hasFew = hasFewer(view, r.fewMembers)
	}
	if v.Quality == Isolated && r.hasRecovered(now, view) {
		// The network has worked for long enough, so the members that are still failed are really
		// down. Otherwise one crash during an outage would keep the view doubtful forever.
		v.Quality = Joined
		v.Missing = nil
		hasChanged = true
	}
	if hasChanged {
		r.store(v)
	}
}

// hasRecovered reports whether the contact with peers has lasted for settleProbes, and still lasts.
func (r *Rater) hasRecovered(now time.Time, view *membership.View) bool {
	isSettled := r.lastContact.Sub(r.returned) >= settleProbes*r.probeInterval
	return isSettled && !r.isSilent(now) && views.HasPeer(view)
}

// afterChange returns the rating of view, which follows old.
//
// A member that fails while other peers still send packets is believed to be down. If it fails in
// silence, or was the last peer, the local agent may be the one that is cut off. The member is then
// missing, and the view is doubtful.
func (r *Rater) afterChange(now time.Time, old Rating, view *membership.View) (uint8, []string) {
	alone := !views.HasPeer(view)
	if old.Quality == Joining || old.Quality == Rejected {
		if alone || r.pushPull.isActive {
			return old.Quality, old.Missing
		}
		return Joined, nil
	}
	// A member that was reaped is still missing: time does not prove that it is gone.
	missing := slices.DeleteFunc(slices.Clone(old.Missing), func(name string) bool {
		m := membership.FindMember(view, name)
		return m != nil && m.Status != eventbus.StatusFailed
	})
	stillMissesOne := len(missing) == 1 && len(old.Missing) == 1
	if stillMissesOne && !alone && !views.HasPeer(old.View) {
		// The survivor of a cluster of two could not tell which side had failed. Now it has a new
		// peer, so its own network works.
		missing = nil
	}
	if alone || r.isSilent(now) {
		missing = append(missing, slices.DeleteFunc(newlyFailed(old.View, view), r.hasStopped)...)
		slices.Sort(missing)
	}
	if len(missing) == 0 {
		return Joined, nil
	}
	return Isolated, missing
}

// hasStopped reports whether the host of a failed member has shown that no agent runs there.
//
// That refusal has crossed the network, so the failure is real. If one of two agents crashes, the
// view of the other agent must not become doubtful.
func (r *Rater) hasStopped(member string) bool {
	f, _ := r.failures.Last(member)
	return f.Cause == Stopped
}

// NoteJoin is called with the failures of each join. Seeds that were joined without a failure, and
// without finding a peer, lead only to this agent.
//
// All hosts often share one configuration, so the first server has itself as its only seed. It must
// not wait for that seed forever.
func (r *Rater) NoteJoin(addrs []string, failures []error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := *r.latest.Load()
	if v.Quality != Joining && v.Quality != Rejected {
		// A failed join by hand says nothing about the cluster that the agent already belongs to.
		return
	}
	if len(failures) == 0 {
		r.seeds = slices.DeleteFunc(r.seeds, func(seed string) bool { return slices.Contains(addrs, seed) })
	}
	if slices.ContainsFunc(failures, diag.IsRejection) {
		// An agent has responded, but with another key, for example. Waiting will not help.
		v.Quality = Rejected
	}
	r.store(v)
}

// NoteGone is called when the operator has declared that a member is gone.
//
// If the only peer was scrapped, no packet will ever end the doubt. A forced leave does.
func (r *Rater) NoteGone(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := *r.latest.Load()
	if i, found := slices.BinarySearch(v.Missing, name); found {
		v.Missing = slices.Delete(slices.Clone(v.Missing), i, i+1)
		if len(v.Missing) == 0 && v.Quality == Joining {
			// This agent has known its cluster, and all other members are gone. Without a restart,
			// its seeds would not have mattered either.
			r.seeds = nil
			r.expected = false
		}
		r.store(v)
	}
}

// hasFewer reports whether fewer than n members of view have not left.
func hasFewer(view *membership.View, n int) bool {
	for _, m := range view.Members {
		if m.Status != eventbus.StatusLeft {
			n--
		}
		if n <= 0 {
			return false
		}
	}
	return true
}

// newlyFailed returns the names of the members that are present in old and failed in view.
func newlyFailed(old, view *membership.View) (names []string) {
	if old == nil {
		return nil
	}
	for _, m := range view.Members {
		if m.Status == eventbus.StatusFailed && membership.IsPresent(membership.FindMember(old, m.Name)) {
			names = append(names, m.Name)
		}
	}
	return names
}
