package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/agent/check"
	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
	"serf/agent/journal"
)

const detailNoReleaseFile = "its agent has no release_file"

// Releases is the part of an agent that serves "serf release", for each service with a handler
// release:SERVICE. Without such a handler it sends nothing. It is safe for concurrent use.
type Releases struct {
	file      *releaseFile
	announcer runlink.Announcer

	// These are set by Serve.
	server  *Server
	scripts runlink.ReleaseScripts

	mu         sync.Mutex
	installers map[string]*installer // by service; they outlive their handlers
}

// OpenReleases reads the release_file at path, and logs its problems. services are those with a
// handler. Call it before the agent starts, which must not announce a service that is held.
func OpenReleases(path, node string, services []string, checks *check.Monitor, log *journal.Journal) *Releases {
	announcer := checks.ForRuns().(runlink.Checks) // the compiler checks that in ForRuns
	r := &Releases{
		file: openReleaseFile(path, node, log), announcer: announcer, installers: make(map[string]*installer),
	}
	for _, service := range services {
		r.installers[service] = newInstaller(r, service)
	}
	return r
}

// Serve makes s accept releases, and catch up with them, until its agent stops.
func (r *Releases) Serve(s *Server) {
	r.server, r.scripts = s, s.installs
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
func (r *Releases) Statuses() (statuses []ReleaseStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, service := range slices.Sorted(maps.Keys(r.installers)) {
		if i := r.installers[service]; i.hasHandler.Load() {
			status, record := i.status(0)
			s := newReleaseStatus(r.file.node, service, status, record)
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

func refuseService(service string) *reply {
	return refusal(Unsupported, "no handler for %s%.64s", releasePrefix, service)
}

// answer replies to a status or a commit. r may be nil.
func (r *Releases) answer(q *request) *reply {
	i := r.find(q.Service)
	if i == nil || !i.hasHandler.Load() {
		return refuseService(q.Service)
	}
	if r.file.path == "" { // a reload has added the handler, but release_file needs a restart
		return refusal(Unsupported, detailNoReleaseFile)
	}
	if q.Step == stepCommit {
		record, err := r.verify(q.Record, q.Service)
		if err != nil {
			return refusal(Denied, "%v", err)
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
	answer := &reply{State: OK, Status: &status}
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

// verify returns the record in b if a key that is allowed now has signed it. It reads a file.
func (r *Releases) verify(b []byte, service string) (*release.Record, error) {
	signed, err := decodeRecord(b, service)
	if err != nil {
		return nil, err
	}
	verdict := r.server.verify(&incoming{request: request{Run: signed.Run, Signature: signed.Signature}})
	if verdict.State != statePrepared {
		return nil, fmt.Errorf("%s%s: %s", detailRecordOf, signed.Version, verdict.Detail)
	}
	return signed.toRecord(verdict.Signer), nil
}

// checkSetup returns why a service with a handler cannot install anything, or nil.
func (r *Releases) checkSetup(service string, checks []check.Status) error {
	switch {
	case r.file.path == "":
		return errors.New(detailNoReleaseFile)
	case len(checks) == 0:
		return fmt.Errorf("no check of %s", service)
	case checks[0].Paused:
		return errors.New(describeCheck(checks[0]))
	}
	return nil
}

// relay sends a question of this server to another one.
func (r *Releases) relay(ctx context.Context, member string, request []byte) ([]byte, error) {
	return r.server.Relay(ctx, member, request), nil
}
