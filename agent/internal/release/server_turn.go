package release

import (
	"cmp"
	"fmt"
	"time"
)

// Two commands, or two returning servers, may each want to drain one of the last two servers. So a
// server first marks itself, and then asks all others. Of any two servers, the one that asks later
// sees the mark of the other. No lock is needed, which a killed command could leave behind.

const (
	// replyAgeMax is how long a server counts as serving after its reply. A round takes longer if
	// many servers are silent, or if the process stalls.
	replyAgeMax = 10 * time.Second
	// patienceMin is how long a round waits at least for checks that have no fresh result.
	patienceMin = 10 * time.Second
)

// tally sums up the replies of the other servers. A silent server is neither marked nor serving.
type tally struct {
	marked, serving int
	holder          string // the first marked server by name
	highest         Stamp
}

func tallyOf(now time.Time, r *round) (t tally) {
	for name, reply := range r.replies { //order-free: counts and extremes
		if reply.Status == nil {
			continue
		}
		t.highest = highest(now, t.highest, reply.Status.Highest)
		switch {
		case reply.Status.Marked:
			t.marked++
			t.holder = min(name, cmp.Or(t.holder, name))
		case reply.Status.Health == Serving && now.Sub(reply.at) < replyAgeMax:
			t.serving++
		}
	}
	return t
}

// askForTurn begins the job j. A server that does not serve takes nothing out, so it needs no mark:
// ten new hosts install concurrently. It still asks, to learn of higher stamps.
func (s *Server) askForTurn(now time.Time, j *job) {
	j.isMarked = !s.state.Held && !s.host.Check.failsSince(time.Time{})
	j.round = newRound(now, s.peers.alive)
	s.job = j
}

// awaitTurn lets the job drain, ends it, or waits for more replies.
func (s *Server) awaitTurn(now time.Time) {
	j := s.job
	others, plan := tallyOf(now, j.round), j.turnPlan()
	isOverdue := now.Sub(j.round.began) >= max(patienceMin, plan.WaitHealthy)
	// With a long check_interval, a service that counts as down may have recovered long ago.
	own := s.health(j.round.began.Add(-Freshness))
	isOut := own == Held || own == Down
	switch {
	case j.kind != catchingUp && others.highest.After(j.release.Stamp):
		// A rollback has begun on another server, and must not wait for this release.
		s.giveUp(now, Result{Outcome: Superseded, Detail: detailSuperseded})
	case j.isMarked && others.marked >= plan.Batch:
		s.giveUp(now, Result{Outcome: Busy, Detail: others.holder + " has the turn"})
	case !j.round.hasAskedAll():
	case j.isMarked && others.serving >= plan.MinUp, !j.isMarked && isOut:
		j.wasDown, s.catchUp.waitsFor = !j.isMarked, ""
		j.enter(now, draining)
	case j.isMarked && (isOverdue || j.round.isComplete()):
		// The others are down or silent, so this may be the last server that works.
		s.giveUp(now, Result{Outcome: Busy, Detail: fmt.Sprintf("too few other servers serve (%d; want %d)", others.serving, plan.MinUp)})
	case !j.isMarked && (isOverdue || own == Serving):
		// It began without a mark, so the others may count on it. The next attempt marks it.
		s.giveUp(now, Result{Outcome: Busy, Detail: "its service may have recovered"})
	}
	if s.job == j && j.phase == asking {
		s.effects.Ask = j.round.questions(now, Question{Have: s.state.Record.stamp()})
	}
}

// returnTurn ends the turn that a server has kept after a failed install. If the wanted version no
// longer starts, the first server that tries it keeps its turn, and the others keep serving.
func (s *Server) returnTurn() {
	if s.host.Maintenance || s.host.Check.passesSince(s.settledAt) {
		s.state.KeepsTurn = false
	}
}
