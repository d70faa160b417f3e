package effect

import (
	"bytes"
	"strings"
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

func TestApplicationStateSurvivesAPushPull(t *testing.T) {
	plain := &swim.State{User: []byte(stateHeadWithout + "rest")}
	a := ApplicationState{From: "a", State: []byte("s"), Error: strings.Repeat("e", 300), Sum: 1, Merged: 2}
	s := a.AddTo(new(ApplicationState).AddTo(plain, new([]byte)), new([]byte))
	got, user := CutApplicationState(s.User)
	testutil.Want(t, "From", got.From, "a")
	testutil.Want(t, "State", string(got.State), "s")
	testutil.Want(t, "length of the truncated error", len(got.Error), 256)
	testutil.Want(t, "Sum", got.Sum, 1)
	testutil.Want(t, "Merged", got.Merged, 2)
	testutil.Want(t, "user state", string(user), string(plain.User))
	testutil.Want(t, "request: Sum", StateRequest(s).Sum, 1)
	testutil.Want(t, "request: Merged", StateRequest(s).Merged, 2)
	testutil.WantList(t, "request", StateRequest(s).State)
	testutil.Want(t, "requests without a state", StateRequest(plain) == nil && StateRequest(nil) == nil, true)
	inspection := new(swim.State)
	testutil.Want(t, "push/pull without a user state", a.AddTo(inspection, new([]byte)), inspection)
}
