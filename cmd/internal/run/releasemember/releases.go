package releasemember

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/wire"
)

const detailNoReleaseFile = "its agent has no release_file"

// Releases has an installer for each service with a handler release:SERVICE. It is safe for
// concurrent use.
type Releases struct {
	file      *releaseFile
	announcer runhost.Announcer

	// These are set by Serve.
	server  *Responder
	scripts runhost.ReleaseScripts

	mu         sync.Mutex
	installers map[string]*installer // by service; they outlive their handlers
}

// Open reads the release_file at path, and announces the state of each of the services.
func Open(path, node string, services []string, announcer runhost.Announcer, log *journal.Journal) *Releases {
	r := &Releases{
		file: openReleaseFile(path, node, log), announcer: announcer, installers: make(map[string]*installer),
	}
	for _, service := range services {
		r.installers[service] = newInstaller(r, service)
	}
	return r
}

// Serve makes s accept releases, and catch up with them, until its agent stops.
func (r *Releases) Serve(s *Responder, scripts runhost.ReleaseScripts) {
	r.server, r.scripts = s, scripts
	r.Reload()
	s.releases.Store(r)
}

// Reload applies a change of the handlers or of the allowed signers. Call it only after Serve.
func (r *Releases) Reload() {
	services := r.scripts.ReleaseServices()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, service := range services {
		if r.installers[service] == nil {
			r.installers[service] = newInstaller(r, service)
		}
	}
	for service, i := range r.installers {
		i.configure(slices.Contains(services, service))
	}
}

// Statuses describes each service that has a handler, sorted by name.
func (r *Releases) Statuses() (statuses []wire.ReleaseStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, service := range slices.Sorted(maps.Keys(r.installers)) {
		if i := r.installers[service]; i.hasHandler.Load() {
			status, record := i.status(0)
			s := wire.NewReleaseStatus(r.file.node, service, status, record)
			if damage := r.file.damage.Load(); damage != nil {
				s.FileError = cmp.Or(s.FileError, *damage)
			}
			statuses = append(statuses, s)
		}
	}
	return statuses
}

// find returns the installer of a service, or nil if that has never had a handler. r may be nil.
func (r *Releases) find(service string) *installer {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.installers[service]
}

func refuseService(service string) *wire.Reply {
	r := wire.Refusal(wire.Unsupported, "no handler for %s%.64s", wire.ReleasePrefix, service)
	r.Cause.NoReleases = true
	return r
}

func refuseWithoutFile() *wire.Reply {
	return &wire.Reply{State: wire.Unsupported, Detail: detailNoReleaseFile, Cause: wire.FullCause{NoReleases: true}}
}

// answer replies to a status or a commit.
func (i *installer) answer(q *wire.Request) *wire.Reply {
	r := i.releases
	if r.file.path == "" { // a reload has added the handler, but release_file needs a restart
		return refuseWithoutFile()
	}
	if q.Step == wire.StepCommit {
		record, refused := r.verify(q.Record, q.Service)
		if refused != nil {
			return refused
		}
		i.step(func(now time.Time) { i.machine.Learn(now, record) })
	}
	if q.Have != nil {
		i.step(func(now time.Time) { i.machine.AskedBy(now, *q.Have) })
	}
	if q.Notice != nil {
		i.step(func(now time.Time) { i.machine.Notify(now, *q.Notice) })
	}
	status, record := i.status(q.PassAgeMax)
	// answer points to status, so the following assignments shorten the reply. A new field that
	// idle servers need from each other must be added to the second case.
	answer := &wire.Reply{State: wire.OK, Status: &status}
	switch {
	case q.Notice != nil:
		status = release.Status{Wanted: status.Wanted, Stopped: status.Stopped, StoppedBy: status.StoppedBy}
	case q.PassAgeMax <= 0: // idle servers ask this all day
		status = release.Status{
			Wanted: status.Wanted, History: status.History, Running: status.Running, Version: status.Version, FailedVersion: status.FailedVersion,
		}
	}
	switch {
	case q.Have == nil:
		// A command asks, which needs the history but not the record.
		answer.Balancers = i.departedBalancers()
	case record != nil && record.Stamp.After(*q.Have):
		answer.Record, answer.Signer = record.Signed, record.Signer
	default:
		status.History = nil
	}
	return answer
}

// verify returns the record in b if a key that is allowed now has signed it, and otherwise a
// denial. It reads a file.
func (r *Releases) verify(b []byte, service string) (_ *release.Record, refused *wire.Reply) {
	signed, err := wire.DecodeRecord(b, service)
	if err != nil {
		return nil, wire.Refusal(wire.Denied, "%v", err)
	}
	verdict := r.server.runs.Verify(&signed.Run, signed.Signature)
	if verdict.State != wire.StatePrepared {
		verdict.Detail = wire.DetailRecordOf + string(signed.Version) + ": " + verdict.Detail
		return nil, verdict
	}
	return signed.ToRecord(verdict.Signer), nil
}

// checkSetup returns a refusal if a service with a handler cannot install anything, or else nil.
func (r *Releases) checkSetup(service string, checks []check.Status) *wire.Reply {
	switch {
	case r.file.path == "":
		return refuseWithoutFile()
	case len(checks) == 0:
		return wire.Refusal(wire.Unsupported, "no check for %s", service)
	case checks[0].Paused:
		return wire.Refusal(wire.Unsupported, "%s", runmember.DescribeCheck(checks[0])).Because(wire.Cause{CheckPaused: true})
	}
	return nil
}
