package releasecmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// StateLeft is the wire.ReleaseStatus.State of a server that has left.
const StateLeft = "left"

// Overview is what the servers of a service report. Replies are not signed, and other hosts
// have chosen their texts. Its versions are valid ones, except those in Servers.
type Overview struct {
	Servers []wire.ReleaseStatus // sorted by name
	// History has up to ten wanted versions, beginning with the current one.
	History []WantedVersion
	// Running is the release in progress, or nil.
	Running *RunningRelease
	// Rollback is the version of a rollback that has begun and is not committed. It may be empty.
	Rollback string
	// Outlook has a sentence for each version that servers have without a commit, by that version.
	// It says what the servers will do, and when. It is empty while a command is still installing.
	Outlook map[string]string
	// LastVersions is the result of [wire.LastVersions].
	LastVersions string
}

// WantedVersion is a version that is or was committed.
type WantedVersion struct {
	Version, Signer string
	Stamp           int64     // milliseconds
	Released        time.Time // by the clock of the command
}

// RunningRelease is a release whose command was at work within the last minute.
type RunningRelease struct {
	Version, Signer      string
	Stamp                int64 // milliseconds
	IsCanary, IsRollback bool
	// HasFailed reports that it starts no more installs, after a failure, a signal or a stop.
	HasFailed bool
	// IsSilent reports that the command has missed a renewal, and may have been killed.
	IsSilent bool
}

// Overview asks all servers for their status. It uses only Service, Relay and List. If ctx ends
// while it waits for replies, it returns what it has together with the error.
func (r Release) Overview(ctx context.Context) (Overview, error) {
	s, err := r.askServers(ctx)
	return s.overview(time.Now()), err
}

// siteStatus has the replies of all servers of a service.
type siteStatus struct {
	servers  []wire.ReleaseStatus       // sorted by name
	statuses map[string]*release.Status // of the servers that have replied
	// lastVersions is the result of wire.LastVersions.
	lastVersions string
}

func (r Release) askServers(ctx context.Context) (s siteStatus, _ error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	c := caller.New(r.Relay, abort, 0)
	if _, err := c.AgentName(ctx); err != nil {
		return s, err
	}
	list, err := r.List(ctx)
	if err != nil {
		return s, err
	}
	s.lastVersions = wire.LastVersions(list, r.Service)
	var mu sync.Mutex
	var wg sync.WaitGroup
	s.statuses = make(map[string]*release.Status)
	members := make(map[string]release.Member)
	for _, m := range list {
		members[m.Name] = wire.AsServer(m, r.Service)
		if members[m.Name].Presence != release.Alive {
			continue
		}
		wg.Go(func() {
			server, status := r.describeServer(ctx, c, m.Name)
			mu.Lock()
			defer mu.Unlock()
			s.servers = append(s.servers, server)
			if status != nil {
				s.statuses[m.Name] = status
			}
		})
	}
	wg.Wait()
	maps.Copy(members, release.Unlisted(members, slices.Collect(maps.Values(s.statuses))))
	for name, m := range members {
		switch m.Presence {
		case release.HasFailed:
			s.servers = append(s.servers, wire.ReleaseStatus{Member: name, Service: r.Service, State: string(wire.Unreachable), Error: release.DetailFailed})
		case release.HasLeft:
			s.servers = append(s.servers, wire.ReleaseStatus{Member: name, Service: r.Service, State: StateLeft})
		}
	}
	slices.SortFunc(s.servers, func(a, b wire.ReleaseStatus) int { return cmp.Compare(a.Member, b.Member) })
	return s, cmp.Or(c.Failure(), ctx.Err())
}

// describeServer asks a server for its status and its record. The status is nil without a reply.
func (r Release) describeServer(ctx context.Context, c *caller.Caller, name string) (wire.ReleaseStatus, *release.Status) {
	q := wire.NewQuestion(r.Service, release.Question{Server: name, PassAgeMax: release.AnyAge})
	q.Have = new(release.Stamp)
	answer, raw := c.AskServer(ctx, q)
	if answer.Status == nil {
		return wire.ReleaseStatus{
			Member: name, Service: r.Service, State: string(answer.Refusal.Outcome), Error: answer.Refusal.Detail,
			NoReleases: answer.Refusal.Cause.NoReleases,
		}, nil
	}
	var record *release.Record
	if signed, err := wire.DecodeRecord(raw.Record, r.Service); err == nil {
		record = signed.ToRecord(raw.Signer)
	}
	return wire.NewReleaseStatus(name, r.Service, *answer.Status, record), answer.Status
}

func (s siteStatus) overview(now time.Time) Overview {
	o := Overview{Servers: s.servers, LastVersions: s.lastVersions}
	history, wanted := historyOf(s.statuses), s.wanted()
	for _, name := range slices.Sorted(maps.Keys(s.statuses)) {
		status := s.statuses[name]
		if status.Wanted == wanted && release.CheckVersion(status.Rollback) == nil {
			o.Rollback = status.Rollback
		}
	}
	for _, w := range history {
		o.History = append(o.History, WantedVersion{w.Version, w.Signer, w.Millis, time.UnixMilli(w.Released)})
	}
	if n := s.running(now); n != nil {
		hasStopped := func(status *release.Status) bool { return status.Stopped.After(n.Stamp) }
		isStopped := slices.ContainsFunc(slices.Collect(maps.Values(s.statuses)), hasStopped)
		o.Running = &RunningRelease{
			Version: n.Version, Signer: n.Signer, Stamp: n.Stamp.Millis, HasFailed: n.HasFailed || isStopped,
			IsCanary: n.Purpose == release.ForCanary, IsRollback: n.Purpose == release.ForRollback,
			IsSilent: n.Age > release.NoticeInterval+wire.QuestionTimeout,
		}
	}
	isInstalling := o.Running != nil && !o.Running.IsSilent
	if len(history) > 0 && !isInstalling {
		isUnknown := func(server wire.ReleaseStatus) bool {
			return server.State != StateLeft && s.statuses[server.Member] == nil
		}
		o.Outlook = release.Outlook(s.statuses, release.Release{Version: history[0].Version, Stamp: wanted}, !slices.ContainsFunc(s.servers, isUnknown))
	}
	return o
}

// historyOf returns the wanted versions that any of the servers remembers, latest first.
func historyOf(statuses map[string]*release.Status) (history []release.Wanted) {
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		history = release.MergeHistories(history, statuses[name].History)
	}
	return history
}

// wanted returns the stamp of the highest record.
func (s siteStatus) wanted() (stamp release.Stamp) {
	for _, status := range s.statuses {
		if status.Wanted.After(stamp) {
			stamp = status.Wanted
		}
	}
	return stamp
}

// running returns the most recent notice of the latest release in progress, or nil.
func (s siteStatus) running(now time.Time) (latest *release.Notice) {
	wanted := s.wanted()
	for _, status := range s.statuses {
		n := status.Running
		if !n.IsValid(now) || !n.Outranks(wanted) {
			continue
		}
		if latest == nil || n.Stamp.After(latest.Stamp) || (n.Stamp == latest.Stamp && n.Age < latest.Age) {
			latest = n
		}
	}
	return latest
}
