package release

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// questionsMax limits the questions of a round that are in progress, so that a round leaves
	// streams for runs and for other services.
	questionsMax = 16
	// repeatInterval is the time before a server is asked again in the same round.
	repeatInterval = 200 * time.Millisecond
	// Freshness is how long before the start of a round a result of a check may have begun. With
	// check_interval=1m, an older pass says nothing about a service that has died since.
	Freshness = 2 * time.Second
)

// round asks each of some servers until its reply is final.
type round struct {
	began   time.Time
	size    int
	unasked []string
	repeats []repeat // oldest first
	waiting int      // questions in progress
	replies map[string]datedReply
	open    map[string]bool // the servers that were asked, and have no final reply
}

type repeat struct {
	server string
	at     time.Time
}

type datedReply struct {
	Reply
	at time.Time
}

func newRound(now time.Time, servers []string) *round {
	return &round{began: now, size: len(servers), unasked: slices.Clone(servers), replies: make(map[string]datedReply), open: make(map[string]bool)}
}

// questions returns the questions to send now, as copies of q.
func (r *round) questions(now time.Time, q Question) (questions []Question) {
	for len(r.repeats) > 0 && !now.Before(r.repeats[0].at) {
		r.unasked = append(r.unasked, r.repeats[0].server)
		r.repeats = r.repeats[1:]
	}
	q.round, q.PassAgeMax = r, now.Sub(r.began)+Freshness
	for len(r.unasked) > 0 && r.waiting < questionsMax {
		q.Server, r.unasked = r.unasked[0], r.unasked[1:]
		r.waiting++
		r.open[q.Server] = true
		questions = append(questions, q)
	}
	return questions
}

// note stores a reply. Unless it is final, the server is asked again.
func (r *round) note(now time.Time, server string, reply Reply, isFinal bool) {
	r.waiting--
	r.replies[server] = datedReply{reply, now}
	if isFinal {
		delete(r.open, server)
		return
	}
	r.repeats = append(r.repeats, repeat{server, now.Add(repeatInterval)})
}

// hasAskedAll reports whether each server has a reply, which need not be final.
func (r *round) hasAskedAll() bool { return len(r.replies) == r.size }

// isComplete reports whether each server has a final reply.
func (r *round) isComplete() bool { return len(r.unasked)+len(r.repeats)+r.waiting == 0 }

// turnBackoff returns the pause after the given number of attempts to get a turn. It is random,
// because two servers that have seen each other's mark would otherwise collide again.
func turnBackoff(random *rand.Rand, attempts int, limit time.Duration) time.Duration {
	spread := min(limit, time.Duration(attempts)*time.Second)
	return repeatInterval + time.Duration(random.Int64N(int64(spread)))
}
