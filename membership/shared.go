package membership

import (
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/swim"
)

// SharedState stores data that the members of a simulation have in common: names, identities,
// members and encoded push/pulls. It saves memory and time, and does not change the behaviour of a
// member.
//
// It is not safe for concurrent use.
type SharedState struct {
	tables    *roster.Shared
	outboxes  env.Pool
	populated bool
}

// NewSharedState returns an empty SharedState for one simulation.
func NewSharedState() *SharedState { return &SharedState{tables: roster.NewShared()} }

// Populate sets the members that clusters with Config.Populated know from the start. All are alive.
func (s *SharedState) Populate(members []swim.Info) {
	s.tables.Populate(members)
	s.populated = true
}
