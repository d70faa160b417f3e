package releasecmd

import (
	"strings"
	"sync"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

const progressTurn = "waiting for " + release.WaitsForTurn

// releaseOutput joins the many runs of a release into one for its observer. It implements Observer,
// and is safe for concurrent use.
type releaseOutput struct {
	id string // of the run

	mu       sync.Mutex
	observer runcmd.Observer
	onNote   func(line string)        // may be nil
	onStall  func(servers []string)   // may be nil
	progress map[string]string        // the last text of each server without a result
	details  map[string]runcmd.Result // of the last script of each server
	outcomes map[string]wire.Outcome  // that were reported
}

func newReleaseOutput(r Release) *releaseOutput {
	return &releaseOutput{
		observer: r.Observer, onNote: r.Note, onStall: r.Stalled,
		progress: make(map[string]string), details: make(map[string]runcmd.Result), outcomes: make(map[string]wire.Outcome),
	}
}

func (o *releaseOutput) Signed(name, fingerprint string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.observer.Signed(name, fingerprint)
}

// Started omits the repeated starts of a server that waits for its turn.
func (o *releaseOutput) Started(member string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, hasStarted := o.progress[member]; !hasStarted {
		o.progress[member] = progressTurn
		o.observer.Started(member)
	}
}

// Progress keeps showing why a server had no turn while it asks again.
func (o *releaseOutput) Progress(member, text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	last := o.progress[member]
	// releaser.conclude appends the reason to progressTurn. runcmd.describeProgress returns exactly
	// progressTurn during the next attempt.
	wouldHideReason := text == progressTurn && strings.HasPrefix(last, progressTurn)
	if text != last && !wouldHideReason {
		o.progress[member] = text
		o.observer.Progress(member, text)
	}
}

func (o *releaseOutput) Output(member string, omitted int64, output []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.observer.Output(member, omitted, output)
}

// Finished passes the first result of a server on as such, and later ones as relapses.
func (o *releaseOutput) Finished(r runcmd.Result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, hasOutcome := o.outcomes[r.Member]
	o.outcomes[r.Member] = r.Outcome
	delete(o.progress, r.Member)
	if hasOutcome {
		o.observer.Relapsed(r)
		return
	}
	o.observer.Finished(r)
}

func (o *releaseOutput) Relapsed(r runcmd.Result) { o.Finished(r) }

func (o *releaseOutput) note(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.onNote != nil {
		o.onNote(line)
	}
}

// noteStalled does nothing if servers is empty.
func (o *releaseOutput) noteStalled(servers []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.onStall != nil && len(servers) > 0 {
		o.onStall(servers)
	}
}

// noteUnanswered sets Cause.Unanswered for the next report of a server.
func (o *releaseOutput) noteUnanswered(server string, unanswered bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	details := o.details[server]
	details.Cause.Unanswered = unanswered
	o.details[server] = details
}

// noteDetails keeps the signer, the duration and the output for the next report of a server. It
// replaces all earlier details, including that of noteUnanswered.
func (o *releaseOutput) noteDetails(server string, details runcmd.Result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.details[server] = details
}

func (o *releaseOutput) report(report release.Report) {
	o.mu.Lock()
	r := o.details[report.Server]
	// A later report of the server must not repeat the output.
	o.details[report.Server] = runcmd.Result{Signer: r.Signer, ExitStatus: r.ExitStatus, Duration: r.Duration, Cause: r.Cause}
	o.mu.Unlock() // Finished locks it again
	r.Run, r.Member, r.Outcome, r.Detail = o.id, report.Server, report.Outcome, report.Detail
	cause := report.Cause.Cause
	cause.MayGoOn, cause.Unanswered = r.Cause.MayGoOn, r.Cause.Unanswered
	r.Cause = cause
	r.KeyRejected = r.Outcome == wire.Denied && report.Cause.RejectsKey
	o.Finished(r)
}

// count returns the number of servers whose outcome matches.
func (o *releaseOutput) count(matches func(wire.Outcome) bool) (n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, outcome := range o.outcomes {
		if matches(outcome) {
			n++
		}
	}
	return n
}
