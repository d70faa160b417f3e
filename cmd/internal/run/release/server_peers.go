package release

import (
	"math/rand/v2"
	"slices"
	"time"
)

// pollInterval is how often a server asks a random other server for its record. That completes a
// commit whose command was killed after it had reached only some servers.
const pollInterval = 30 * time.Second

// peers holds the other servers of the service, and decides which are asked for their record.
type peers struct {
	alive, failed, reserves []string // sorted

	unasked  []string // sorted
	waiting  int      // questions in progress
	nextPoll time.Time

	hasStatus bool // a server has replied
	// hasAskedAll reports that the servers known at the join have been asked, and one has replied.
	hasAskedAll bool
	failedOn    string // a server on which the wanted version has failed to install; may be empty
}

// noteInstalls keeps failedOn current. It outlasts a reboot of that server, and its removal.
func (p *peers) noteInstalls(server string, status *Status, wanted string) {
	if wanted != "" && status.FailedVersion == wanted {
		p.failedOn = server
	} else if server == p.failedOn && status.Version == wanted {
		p.failedOn = ""
	}
}

// noteReply notes the end of one of the questions.
func (p *peers) noteReply(hasStatus bool) {
	p.waiting--
	p.hasStatus = p.hasStatus || hasStatus
	p.hasAskedAll = p.hasAskedAll || (p.hasStatus && p.waiting+len(p.unasked) == 0)
}

// set replaces the servers. Each one that was not alive before is asked: all of them when the agent
// joins, and the other side when a partition heals.
func (p *peers) set(members []Member) {
	old := *p
	p.alive, p.failed, p.reserves, p.unasked = nil, nil, nil, nil
	for _, m := range members {
		switch {
		case m.Presence == Alive:
			p.alive = append(p.alive, m.Name)
			_, wasAlive := slices.BinarySearch(old.alive, m.Name)
			_, wasUnasked := slices.BinarySearch(old.unasked, m.Name)
			if !wasAlive || wasUnasked {
				p.unasked = append(p.unasked, m.Name)
			}
		case m.Presence == HasFailed:
			p.failed = append(p.failed, m.Name)
		case m.isReserve():
			p.reserves = append(p.reserves, m.Name)
		}
	}
}

// questions returns the questions to send now. have is the stamp of the local record.
func (p *peers) questions(now time.Time, random *rand.Rand, have Stamp) (questions []Question) {
	if len(p.unasked) == 0 && len(p.alive) > 0 && !now.Before(p.nextPoll) {
		p.unasked = []string{p.alive[random.IntN(len(p.alive))]}
		p.nextPoll = now.Add(pollInterval)
	}
	for len(p.unasked) > 0 && p.waiting < questionsMax {
		questions = append(questions, Question{Server: p.unasked[0], Have: have})
		p.unasked = p.unasked[1:]
		p.waiting++
	}
	return questions
}
