package run

import (
	"context"

	"serf/agent"
	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/run/relay"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/wire"
)

// Server is the part of an agent that runs handlers for commands, and relays their requests. It
// has no goroutine while nothing runs. Its methods are safe for concurrent use.
type Server struct {
	runs     runmember.Server
	releases releasemember.Responder
	relay    *relay.Relay
	installs runhost.ReleaseScripts // for Releases.Serve
}

// Serve makes a reply to commands until it stops. checks returns the state of its service checks.
// signersFile is the path of the allowed signers file; without one, no key is allowed.
func Serve(a *agent.Agent, h *handler.Handlers, checks func() []check.Status, signersFile string, log *journal.Journal) *Server {
	s := &Server{relay: relay.New(a), installs: h.ForRuns()}
	s.SetSignersFile(signersFile)
	s.releases.Init(a, &s.runs, s.Relay, log)
	s.runs.Serve(a, h.ForRuns(), &s.releases, checks, log)
	return s
}

// Relay sends a request of a Command to a member, and returns the reply or the reason why there is
// none. With a context of the RPC server, the request has the rights of that client. With any
// other, it is a request of the embedding program, which may drain.
func (s *Server) Relay(ctx context.Context, member string, request []byte) []byte {
	return s.relay.Send(ctx, member, request)
}

// SetSignersFile changes the path of the allowed signers file. The file is read for each request.
func (s *Server) SetSignersFile(path string) { s.runs.SetSignersFile(path) }

// SetServices lets runs drain the services of the member, and repeat their checks quickly. services
// is the result of [check.Monitor.ForRuns].
func (s *Server) SetServices(services runhost.Services) { s.runs.SetServices(services) }

// The function for [Server.SetLists] wraps these errors, whose texts continue a sentence.
var (
	// ErrLastServer sets Cause.LastServer in the result of the release.
	ErrLastServer = wire.ErrLastServer
	// ErrOthersUnreached sets Cause.OthersUnreached.
	ErrOthersUnreached = wire.ErrOthersUnreached
)

// confirmFunc is the argument of SetLists.
type confirmFunc = func(file, service, member string, isDrained, mayKeep bool) error

// SetLists lets a member with the tag lists_SERVICE=FILE confirm the drains of releases. With
// isDrained, confirm returns nil if the program that reads file has loaded a list of the service
// without member. Otherwise it returns nil unless something would prevent that. With mayKeep, a
// list may keep member as its last server. The error names the cause and its remedy. confirm is
// called concurrently.
func (s *Server) SetLists(confirm confirmFunc) { s.releases.SetLists(confirm) }

// Counts returns the number of runs on this member by their outcome.
func (s *Server) Counts() map[Outcome]uint64 { return s.runs.Counts() }

// Releases is the part of an agent that serves "serf release", for each service with a handler
// release:SERVICE. Without such a handler it sends nothing. It is safe for concurrent use.
type Releases releasemember.Releases

// OpenReleases reads the release_file at path, and logs its problems. services are those with a
// handler. Call it before the agent starts, which must not announce a service that is held.
func OpenReleases(path, node string, services []string, checks *check.Monitor, log *journal.Journal) *Releases {
	announcer := checks.ForRuns().(runhost.Checks) // the compiler checks that in ForRuns
	return (*Releases)(releasemember.Open(path, node, services, announcer, log))
}

// Serve makes s accept releases, and catch up with them, until its agent stops.
func (r *Releases) Serve(s *Server) { (*releasemember.Releases)(r).Serve(&s.releases, s.installs) }

// Reload applies a change of the handlers or of the allowed signers. Call it only after Serve.
func (r *Releases) Reload() { (*releasemember.Releases)(r).Reload() }

// Statuses describes each service that has a handler, sorted by name.
func (r *Releases) Statuses() []ReleaseStatus { return (*releasemember.Releases)(r).Statuses() }
