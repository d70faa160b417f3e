package join

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/snapshot"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

var start = membertest.Start

// dialer numbers its exchanges, and knows the members whose names start with n.
type dialer struct {
	Dialer
	last swim.Exchange
}

func (d *dialer) Join(time.Time, netip.AddrPort, string) (swim.Exchange, error) {
	d.last++
	return d.last, nil
}
func (*dialer) PushPullPeriod() time.Duration { return time.Minute }
func (*dialer) Lookup(name string) (swim.MemberState, bool) {
	return swim.MemberState{}, name[0] == 'n'
}

func newJoiner(cfg *env.Settings) (*Joiner, *dialer) {
	e := env.New("self", membertest.Addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(&env.Settings{MembersMax: 100}, &e, nil)
	d := new(dialer)
	js := New(cfg, &e, d, &table, nil)
	return &js, d
}

func TestSilentTargetsDelayOthersByOneStep(t *testing.T) {
	js, d := newJoiner(&env.Settings{JoinDialsMax: 2})
	js.Start(start, 7, make([]snapshot.JoinTarget, 3), false)
	if d.last != 2 || js.Deadline() != int64(joinStep) {
		t.Fatalf("%d dials and more at %d, want 2 and %d", d.last, js.Deadline(), joinStep)
	}
	now := start.Add(joinStep)
	js.Fire(now)
	for x := range d.last {
		js.OnExchange(now, &swim.Event{Exchange: x + 1, Err: errors.New("refused")})
	}
	js.Finish(now)
	if done := js.env.Next().Done; done.Token != 7 || done.Err != effect.ErrJoinFailed || len(done.Failures) != 3 {
		t.Errorf("got %+v, want three failures", done)
	}
}

func TestStateSourcesAreBounded(t *testing.T) {
	js, _ := newJoiner(&env.Settings{ApplicationState: true})
	for i := range 10 {
		js.DeliverState(start, 1, &effect.ApplicationState{From: fmt.Sprint("n", i)})
		js.DeliverState(start, 1, &effect.ApplicationState{From: fmt.Sprint("unknown", i)})
	}
	if want := []string{"n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"}; !slices.Equal(js.sync.sources, want) {
		t.Errorf("got %q, want the latest members: %q", js.sync.sources, want)
	}
}
