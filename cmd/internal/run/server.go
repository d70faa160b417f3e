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
	installs runhost.ReleaseScripts // for ServeReleases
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

// Relay sends a request of a command to a member, and returns the reply or the reason why there is
// none. It is the agent's own request, which may drain.
func (s *Server) Relay(ctx context.Context, member string, request []byte) []byte {
	return s.relay.Send(ctx, member, request, true)
}

// RelayForClient is like Relay, but with the rights of an RPC client instead of the agent's own.
func (s *Server) RelayForClient(ctx context.Context, member string, request []byte, mayDrain bool) []byte {
	return s.relay.Send(ctx, member, request, mayDrain)
}

// SetSignersFile changes the path of the allowed signers file. The file is read for each request.
func (s *Server) SetSignersFile(path string) { s.runs.SetSignersFile(path) }

// SetServices lets runs drain the services of the member, and repeat their checks quickly.
func (s *Server) SetServices(services runhost.Services) { s.runs.SetServices(services) }

// confirmFunc is the argument of SetLists.
type confirmFunc = func(file, service, member string, isDrained, mayKeep bool) error

// SetLists lets a member with the tag lists_SERVICE=FILE confirm the drains of releases. With
// isDrained, confirm returns nil if the program that reads file has loaded a list of the service
// without member. Otherwise it returns nil unless something would prevent that. With mayKeep, a
// list may keep member as its last server. The error names the cause and its remedy, and may wrap
// [wire.ErrLastServer] or [wire.ErrOthersUnreached]. confirm is called concurrently.
func (s *Server) SetLists(confirm confirmFunc) { s.releases.SetLists(confirm) }

// Counts returns the number of runs on this member by their outcome.
func (s *Server) Counts() map[wire.Outcome]uint64 { return s.runs.Counts() }

// ServeReleases makes s accept releases, and catch up with them, until its agent stops.
func (s *Server) ServeReleases(r *releasemember.Releases) { r.Serve(&s.releases, s.installs) }
