package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
)

func TestTooLargeResponseDoesNotHideTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 3)
		for i, size := range []int{70_000, 2} {
			a := w.Agents[i+1]
			queries := a.Subscribe(agent.FilterTypes(agent.QueryEvent), 1, agent.DropOldest)
			go func() {
				if e, err := queries.Next(t.Context()); err == nil {
					time.Sleep(time.Duration(i) * 100 * time.Millisecond)
					_ = a.Respond(t.Context(), e.QueryID(), make([]byte, size))
				}
			}()
		}
		got := serveInBubble(t, w.Agents[0]).send("POST", "/v1/queries/x")
		if got.status != http.StatusOK || !strings.Contains(got.body, `"responses":[{"from":"n2"`) {
			t.Errorf("got %+v, want the response of n2", got)
		}
	})
}
