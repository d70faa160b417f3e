package httpapi

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// stalledAgent lets the second check for a hung agent pass before the first, as the scheduler does
// when a stall of the event loop ends.
type stalledAgent struct {
	*fakeAgent
	checks        atomic.Int32
	first, second chan struct{} // closed when that check begins
}

func (a *stalledAgent) Responds(context.Context) error {
	switch a.checks.Add(1) {
	case 1:
		close(a.first)
		<-a.second
		time.Sleep(100 * time.Millisecond) // time for the second event to overtake the first
	case 2:
		close(a.second)
	}
	return nil
}

func TestEventsKeepTheirOrderDuringAStall(t *testing.T) {
	f := newFake(web1)
	a := &stalledAgent{fakeAgent: f, first: make(chan struct{}), second: make(chan struct{})}
	url := serve(t, f, func(c *Config) { c.Agent = a })
	send := func(state string) {
		response, _ := request(t, "POST", url+"/v1/events/state", state, asOperator)
		testutil.Want(t, "status", response.StatusCode, http.StatusNoContent)
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		send("starting")
	}()
	<-a.first
	send("ready")
	<-sent
	testutil.WantList(t, "events", f.sent, "state=starting", "state=ready")
}
