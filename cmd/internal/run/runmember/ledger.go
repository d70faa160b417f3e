package runmember

import (
	"context"
	"maps"
	"slices"
	"time"

	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

const (
	// recordsMax limits the runs that a member remembers. At the limit it is busy: to forget a run
	// early would allow it to start again.
	recordsMax = 4096
	// resultsMax limits the results that a member keeps, each with up to 64 KiB of output.
	resultsMax = 64
	// resultLifetime is how long a result is kept.
	resultLifetime = 10 * time.Minute
	// abandonTimeout is longer than the time between two polls, and shorter than busyTimeout.
	abandonTimeout = wire.HoldMax + 2*time.Second
)

// record is a run that has started on this member.
type record struct {
	id, name string
	service  string    // empty: all
	expires  time.Time // of its challenge
	started  time.Time
	ended    time.Time     // zero until done is closed
	done     chan struct{} // closed when the outcome is known
	reply    *wire.Reply   // the current state; nil after the result was dropped

	isPlain   bool // it has no signature, payload, drain or wait for checks
	isRoutine bool // it is plain and runs regularly, as a monitoring job does

	// Until done is closed. A request to stop scripts has none of these.
	slot        runhost.Slot
	stop        context.CancelCauseFunc
	otherCauses *OtherCauses // nil unless checks decide the outcome
	began       time.Time    // of the script, if it is running
	polled      time.Time    // when the last request of its command arrived
}

// isAbandoned reports whether r only waits for checks, and its command no longer asks about that.
// An operator has interrupted a deploy with -wait-healthy=1h. The rollback must not find the
// handler busy for that hour.
func (r *record) isAbandoned(now time.Time) bool {
	return r.reply.State == wire.StateChecking && now.Sub(r.polled) >= abandonTimeout
}

// ledger remembers the runs that have started on this member. The zero value is ready for use.
type ledger struct {
	records  map[wire.Digest]*record
	results  []*record // those that have ended and still have their reply, oldest first
	installs []*record // the last script of "serf release" for each service
}

func (l *ledger) setInstall(r *record) {
	l.installs = slices.DeleteFunc(l.installs, func(old *record) bool { return old.service == r.service })
	l.installs = append(l.installs, r)
}

func (l *ledger) add(run wire.Digest, r *record) {
	if l.records == nil {
		l.records = make(map[wire.Digest]*record)
	}
	l.records[run] = r
}

// isFull reports whether no further run can be remembered.
func (l *ledger) isFull(now time.Time) bool {
	if len(l.records) >= recordsMax {
		l.sweep(now)
	}
	return len(l.records) >= recordsMax
}

// finish stores the result of r.
func (l *ledger) finish(r *record, result *wire.Reply, now time.Time) {
	r.reply, r.ended, r.slot, r.stop, r.otherCauses = result, now, nil, nil, nil
	close(r.done)
	l.results = append(l.results, r)
	l.sweep(now)
}

// sweep drops results that are too old or too many. It forgets their runs as soon as these cannot
// start again.
func (l *ledger) sweep(now time.Time) {
	hasExpired := func() bool { return len(l.results) > 0 && now.Sub(l.results[0].ended) >= resultLifetime }
	for len(l.results) > resultsMax || hasExpired() {
		l.results[0].reply = nil
		l.results = slices.Delete(l.results, 0, 1)
	}
	maps.DeleteFunc(l.records, func(_ wire.Digest, r *record) bool { return r.reply == nil && !now.Before(r.expires) })
}

// inProgress returns the runs that keep a handler busy, oldest first.
func (l *ledger) inProgress(name string) (runs []*record) {
	for _, r := range l.records {
		if r.name == name && r.slot != nil {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *record) int { return a.started.Compare(b.started) })
	return runs
}

// abandoned returns the run that keeps a handler busy if that is abandoned, or nil. A run that
// waits for checks shares its handler with no other.
func (l *ledger) abandoned(name string, now time.Time) *record {
	if runs := l.inProgress(name); len(runs) == 1 && runs[0].isAbandoned(now) {
		return runs[0]
	}
	return nil
}

// judgedBeside returns the other runs whose script has begun, and whose checks have yet to decide.
// The last install of each service is among them. It omits those for another service than r, and
// all if r is routine.
func (l *ledger) judgedBeside(r *record) (runs []*record) {
	if r.isRoutine {
		return nil
	}
	for _, other := range append(slices.Collect(maps.Values(l.records)), l.installs...) {
		isJudged := other.otherCauses != nil && other.reply.State != wire.StateDraining
		sharesService := r.service == "" || other.service == "" || r.service == other.service
		if other != r && isJudged && sharesService {
			runs = append(runs, other)
		}
	}
	return runs
}
