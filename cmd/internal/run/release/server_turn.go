package release

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Rule "Servers take turns".
//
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
)

// tally sums up the replies of the other servers. A silent server is neither marked nor serving.
type tally struct {
	marked, serving int
	idle            int    // of the marked ones; see Status.IsMarkIdle
	holder          string // the first marked server by name
	highest         Stamp
	replied         int
	silent          []string // sorted

	// These count the servers with the wanted version: those that serve it, and those on which it
	// is down, or has just been.
	servingWanted, failingWanted int
	differs                      bool // a server does not share the local version
}

func tallyOf(now time.Time, r *round, local State) (t tally) {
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
			if status.IsMarkIdle {
				t.idle++
			}
		case status.Health == Serving && now.Sub(reply.at) < replyAgeMax:
			t.serving++
		}
		t.differs = t.differs || !status.shares(local)
		t.compare(status, local.wanted())
	}
	return t
}

// compare adds what a status says about the wanted version.
func (t *tally) compare(status *Status, wanted string) {
	switch {
	case status.Version != wanted || wanted == "":
		// The server says nothing about that version.
	case status.Health == Down || status.Unsteady:
		t.failingWanted++
	case status.Health == Serving:
		t.servingWanted++
	}
}

func (t tally) isWantedFailing() bool { return t.failingWanted >= max(1, t.servingWanted) }

// tooFew returns the result of a server that has no turn because too few others serve.
func (t tally) tooFew(want int) Result {
	if len(t.silent) == 0 {
		return Result{Outcome: Busy, Detail: fmt.Sprintf("too few other servers are serving (%d; need %d)", t.serving, want)}
	}
	// A firewall between the servers is as likely as an outage.
	detail := fmt.Sprintf("no reply from %s, so too few other servers are known to be serving (%d; need %d)", ListNames(t.silent), t.serving, want)
	return Result{Outcome: Busy, Detail: detail, Unanswered: true}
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

const waitsForTurnBecause = "waiting for its turn: "

// askForTurn begins the job j. A server that does not serve takes nothing out, so it needs no mark:
// ten new hosts install concurrently. It still asks, to learn of higher stamps.
func (s *Server) askForTurn(now time.Time, j *job) {
	// A server that has just served may have a hiccup, or may be booting. Without a turn, the last
	// one that works could install a record that no longer starts.
	mayRecover := now.Sub(s.servedAt) < j.recoveryTime()
	j.isMarked = !s.state.Held && (mayRecover || !s.host.Check.failsSince(time.Time{}))
	j.round = newRound(now, s.peers.alive)
	s.job = j
	// In a traffic peak, all servers are down and yet get requests. They take turns, but need no
	// server that serves, because all of them may be hung instead.
	j.mayBeBusy = !j.isMarked && s.isBusy(j)
	j.isMarked = j.isMarked || j.mayBeBusy
	s.checkBalancers(now)
}

// isBusy reports whether j must treat the server as one that works, although its check times out.
func (s *Server) isBusy(j *job) bool {
	// A held server gets no requests, and the way back from a slow version must not wait.
	isOrdinaryRelease := j.kind == releasing && !s.goesBack()
	return s.host.Check.mayBeBusy() && !s.state.Held && isOrdinaryRelease
}

// awaitTurn lets the job drain, ends it, or waits for more replies.
func (s *Server) awaitTurn(now time.Time) {
	j := s.job
	others, plan := tallyOf(now, j.round, s.state), j.release.Plan
	isOverdue := now.Sub(j.round.began) >= max(patienceMin, plan.WaitHealthy)
	// With a long check_interval, a service that counts as down may have recovered long ago.
	own := s.health(j.round.began.Add(-Freshness))
	isOut := own == Held || own == Down
	if j.mayBeBusy && (isOut || own == Checking) {
		others.marked -= others.idle // a kept turn must not block the fix for a hang of all servers
	}
	var objection string
	if j.kind == catchingUp && j.round.hasAskedAll() {
		objection = s.objection(j, others)
	}
	hasTurn := j.isMarked && others.serving >= plan.MinUp
	needsNoServer := (!j.isMarked || j.mayBeBusy) && isOut
	// One reply is enough for the first two cases, so they need not wait. All others must stay
	// after hasAskedAll, and each reason against an install must stay before the case that enters
	// draining. The cases after that one decide whether a job without a turn waits or gives up.
	switch {
	case j.kind != catchingUp && others.highest.After(j.release.Stamp):
		// A rollback has begun on another server, and must not wait for this release.
		s.giveUp(now, Result{Outcome: Superseded, Detail: detailSuperseded})
	case j.isMarked && others.marked >= plan.Batch:
		s.giveUp(now, Result{Outcome: Busy, Detail: others.holder + " is taking its turn"})
	case !j.round.hasAskedAll():
		// A missing reply may have a mark, or a later record.
	case j.kind == undoing && s.seemsDeadHere(others):
		// The command has lost the outcome, and with it that the release has repaired this server.
		s.giveUp(now, Result{Outcome: Skipped, Detail: "it was already down"})
	case j.kind == catchingUp && s.isEverywhere(now, others):
		s.state.Leased = false
		s.log("is keeping the uncommitted version %s, because all servers have it", s.state.Version)
	case objection != "":
		s.giveUp(now, Result{Outcome: Busy, Detail: objection})
	case hasTurn, needsNoServer:
		// A busy server works and gets requests, so it drains, reverts and is undone like any other.
		j.wasDown = isOut && !s.isBusy(j)
		j.skipsRevert = j.kind == releasing && (j.wasDown || s.seemsDeadHere(others))
		s.catchUp.waitsFor = ""
		s.turnWait.why = ""
		j.enter(now, draining)
	case j.mayBeBusy && own == Checking && !isOverdue:
		// The next result of its check is late, like the last one.
	case j.isMarked && (isOverdue || j.round.isComplete()):
		// The others are down or silent, so this may be the last server that works.
		s.giveUp(now, others.tooFew(plan.MinUp))
	case !j.isMarked && (isOverdue || own == Serving):
		// It began without a mark, so the others may count on it. The next attempt marks it.
		s.giveUp(now, Result{Outcome: Busy, Detail: "its service may have recovered"})
	}
	// giveUp may have ended the job.
	if s.job == j && j.phase == asking {
		s.effects.Ask = j.round.questions(now, Question{Have: s.state.Record.stamp()})
	}
}

// seemsDeadHere reports whether the wanted version was down here, and serves on no other server.
//
// Suppose that v2 is down on web1, and a release of v3 fixes web1 but is not committed. If v4 then
// fails on web1, web1 does not revert unless another server is serving v2. web1 forgets the failure
// when it installs v2 successfully or gets a new record.
func (s *Server) seemsDeadHere(others tally) bool {
	return s.wantedWasDown && others.servingWanted == 0
}

// returnTurn ends the turn that a server has kept after a failed install. If the wanted version no
// longer starts, the first server that tries it keeps its turn, and the others keep serving.
func (s *Server) returnTurn() {
	// The old process of a held server may pass the check, but gets no requests.
	if s.host.Maintenance || (s.host.Check.passesSince(s.settledAt) && !s.state.Held) {
		s.state.KeepsTurn = false
	}
}
