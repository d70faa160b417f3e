package effect

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
	"serf/swim"
)

func TestApplicationStateSurvivesAPushPull(t *testing.T) {
	plain := &swim.State{User: []byte(stateHeadWithout + "rest")}
	a := ApplicationState{From: "a", State: []byte("s"), Error: strings.Repeat("e", 300), Sum: 1, Merged: 2}
	s := a.AddTo(new(ApplicationState).AddTo(plain, new([]byte)), new([]byte))
	got, user := CutApplicationState(s.User)
	testutil.Want(t, "state", fmt.Sprintf("%s %s %d %d %d", got.From, got.State, len(got.Error), got.Sum, got.Merged), "a s 256 1 2")
	testutil.Want(t, "user state", string(user), string(plain.User))
	testutil.Want(t, "request", fmt.Sprint(StateRequest(s).Sum, StateRequest(s).Merged, StateRequest(s).State), "1 2 []")
	testutil.Want(t, "requests without a state", StateRequest(plain) == nil && StateRequest(nil) == nil, true)
	inspection := new(swim.State)
	testutil.Want(t, "push/pull without a user state", a.AddTo(inspection, new([]byte)), inspection)
}
