package release

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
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
	// hiccupTime is how long a server still needs a turn for a command after it has gone down. It
	// delays a rollback at most that long after the start of an outage.
	hiccupTime = 10 * time.Second
	// listedNamesMax limits the servers that a message names.
	listedNamesMax = 5
)

// tally sums up the replies of the other servers. A silent server is neither marked nor serving.
type tally struct {
	marked, serving int
	holder          string // the first marked server by name
	highest         Stamp
	replied         int
	silent          []string // sorted

	// These count the servers with the version of the local record: those that serve it steadily,
	// and those on which it is down, or has just been.
	servingWanted, failingWanted int

	rollback string // the version of an unfinished rollback of that record; may be empty
}

func tallyOf(now time.Time, r *round, record *Record) (t tally) {
	for _, name := range slices.Sorted(maps.Keys(r.replies)) {
		reply := r.replies[name]
		status := reply.Status
		if status == nil {
			t.silent = append(t.silent, name)
			continue
		}
		t.replied++
		t.highest = highest(now, t.highest, status.Highest)
		switch {
		case status.Marked:
			t.marked++
			t.holder = cmp.Or(t.holder, name)
		case status.Health == Serving && now.Sub(reply.at) < replyAgeMax:
			t.serving++
		}
		if record != nil {
			t.compare(status, record)
		}
	}
	return t
}

// compare adds what a status says about the local record.
func (t *tally) compare(status *Status, record *Record) {
	switch {
	case status.Version != record.Version:
		// The server says nothing about that version.
	case status.Health == Down || status.Unsteady:
		t.failingWanted++
	case status.Health == Serving && !status.Unproven:
		t.servingWanted++
	}
	if status.Wanted == record.Stamp && status.hasRollback() {
		t.rollback = status.Rollback
	}
}

// tooFew returns the result of a server that has no turn because too few others serve.
func (t tally) tooFew(want int) Result {
	if len(t.silent) == 0 {
		return Result{Outcome: Busy, Detail: fmt.Sprintf("too few other servers serve (%d; want %d)", t.serving, want)}
	}
	// A firewall between the servers is as likely as an outage.
	detail := fmt.Sprintf("no reply from %s, so too few other servers are known to serve (%d; want %d)", ListNames(t.silent), t.serving, want)
	return Result{Outcome: Busy, Detail: detail, Unanswered: true}
}

// ListNames joins the first listedNamesMax names.
func ListNames(names []string) string {
	text := strings.Join(names[:min(len(names), listedNamesMax)], ", ")
	if more := len(names) - listedNamesMax; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// turnWait is why the latest start of a command has got no turn. The command repeats its start
// every few seconds.
type turnWait struct {
	release Stamp
	why     string // empty once the install has a turn
	at      time.Time
}

// text returns what the server waits for, or "" if the command has stopped asking.
func (w turnWait) text(now time.Time) string {
	if w.why == "" || now.Sub(w.at) > patienceMin+busyBackoffMax {
		return ""
	}
	return waitsForTurnBecause + w.why
}

const waitsForTurnBecause = "waits for its turn: "

// askForTurn begins the job j. A server that does not serve takes nothing out, so it needs no mark:
// ten new hosts install concurrently. It still asks, to learn of higher stamps.
func (s *Server) askForTurn(now time.Time, j *job) {
	// A server that has just served may have a hiccup, or may be booting. Without a turn, the last
	// one that works could install a record that no longer starts.
	mayRecover := now.Sub(s.servedAt) < j.recoveryTime()
	j.isMarked = !s.state.Held && (mayRecover || !s.host.Check.failsSince(time.Time{}))
	j.round = newRound(now, s.peers.alive)
	s.job = j
}

// turnPlan returns the conditions of the turn. A catch-up needs only one other server: after
// -min-up=5, a site that has shrunk to four servers could otherwise never catch up.
func (s *Server) turnPlan() Plan {
	plan := s.job.release.Plan
	switch {
	case s.job.kind != catchingUp:
		// The operator has chosen the conditions.
	case s.state.isAhead() && !s.isAlone():
		// An emergency release with -min-up=0 must not let the end of a lease take out the last
		// server.
		plan.MinUp = 1
	default:
		plan.MinUp = min(plan.MinUp, 1)
	}
	return plan
}

// awaitTurn lets the job drain, ends it, or waits for more replies.
func (s *Server) awaitTurn(now time.Time) {
	j := s.job
	others, plan := tallyOf(now, j.round, s.state.Record), s.turnPlan()
	isOverdue := now.Sub(j.round.began) >= max(patienceMin, plan.WaitHealthy)
	// With a long check_interval, a service that counts as down may have recovered long ago.
	own := s.health(j.round.began.Add(-Freshness))
	isOut := own == Held || own == Down
	var objection string
	if j.kind == catchingUp && j.round.hasAskedAll() {
		objection = s.objection(j, others)
	}
	switch {
	case j.kind != catchingUp && others.highest.After(j.release.Stamp):
		// A rollback has begun on another server, and must not wait for this release.
		s.giveUp(now, Result{Outcome: Superseded, Detail: detailSuperseded})
	case j.isMarked && others.marked >= plan.Batch:
		s.giveUp(now, Result{Outcome: Busy, Detail: others.holder + " has the turn"})
	case !j.round.hasAskedAll():
		// A missing reply may have a mark, or a later record.
	case j.kind == undoing && s.seemsDeadHere(others):
		// The command has lost the outcome, and with it that the release has repaired this server.
		s.giveUp(now, Result{Outcome: Skipped, Detail: "it was down before"})
	case objection != "":
		s.giveUp(now, Result{Outcome: Busy, Detail: objection})
	case j.isMarked && others.serving >= plan.MinUp, !j.isMarked && isOut:
		s.takeTurn(now, isOut, others)
	case j.isMarked && (isOverdue || j.round.isComplete()):
		// The others are down or silent, so this may be the last server that works.
		s.giveUp(now, others.tooFew(plan.MinUp))
	case !j.isMarked && (isOverdue || own == Serving):
		// It began without a mark, so the others may count on it. The next attempt marks it.
		s.giveUp(now, Result{Outcome: Busy, Detail: "its service may have recovered"})
	}
	if s.job == j && j.phase == asking {
		s.effects.Ask = j.round.questions(now, Question{Have: s.state.Record.stamp()})
	}
}

// takeTurn begins the drain. isOut reports that the service is down or held.
func (s *Server) takeTurn(now time.Time, isOut bool, others tally) {
	j := s.job
	j.wasDown, s.catchUp.waitsFor, s.turnWait.why = isOut, "", ""
	// The first server that a rollback repairs gets all requests, and its check may fail under that
	// load. A revert would bring back the outage.
	isDown := isOut && s.host.Check.failsSince(time.Time{})
	hasFled := s.state.hasWanted() || s.state.WasDown || j.release.Purpose == ForRollback
	j.skipsRevert = j.kind == releasing && ((isDown && hasFled) || s.seemsDeadHere(others))
	j.enter(now, draining)
}

// seemsDeadHere reports whether an uncommitted release has replaced the wanted version when that
// was down, and no other server shows that it works.
func (s *Server) seemsDeadHere(others tally) bool {
	return s.state.WasDown && others.servingWanted == 0
}

// returnTurn ends the turn that a server has kept after a failed install. If the wanted version no
// longer starts, the first server that tries it keeps its turn, and the others keep serving.
func (s *Server) returnTurn() {
	if s.host.Maintenance || s.host.Check.passesSince(s.settledAt) {
		s.state.KeepsTurn = false
	}
}
