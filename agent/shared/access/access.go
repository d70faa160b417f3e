// Package access is the one way for the packages of this module to reach what package agent does
// not offer to programs: the parts of a running member, and the files of its previous run.
//
// Start with [To].
//
// Its API is not stable.
package access

// Door holds the parts of a member. agent.Agent embeds it under an unexported name, and it has no
// exported method, so programs do not see it.
type Door[Parts any] struct{ parts Parts }

// NewDoor returns a Door to parts.
func NewDoor[Parts any](parts Parts) Door[Parts] { return Door[Parts]{parts} }

func (d *Door[Parts]) open() Parts { return d.parts }

// To returns the parts of an *agent.Agent. For their methods, see "go doc -u serf/agent inside".
// The result's type is a parameter because package agent imports this one.
func To[Parts any](member interface{ open() Parts }) Parts { return member.open() }
