package effect

import (
	"bytes"
	"testing"

	"serf/sim/testutil"
	"serf/swim"
)

// FuzzApplicationState removes the state of an application from a user state, and adds it again.
func FuzzApplicationState(f *testing.F) {
	with := func(a *ApplicationState, user []byte) []byte {
		return a.AddTo(&swim.State{User: user}, new([]byte)).User
	}
	f.Add([]byte(stateHeadWithout))
	f.Add([]byte(stateHeadWith))
	f.Add(with(&ApplicationState{From: "n1", State: []byte("state")}, []byte(stateHeadWithout)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var s *ApplicationState
		var rest []byte
		testutil.CheckMemory(t, len(b), func() { s, rest = CutApplicationState(b) })
		if s == nil {
			return
		}
		again, restAgain := CutApplicationState(with(s, rest))
		if again == nil || again.From != s.From || !bytes.Equal(again.State, s.State) || !bytes.Equal(restAgain, rest) {
			t.Errorf("round trip of %+v and %x gives %+v and %x", s, rest, again, restAgain)
		}
	})
}
