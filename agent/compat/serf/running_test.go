package serf

import (
	"errors"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/sim/testutil"
)

// fill starts as many queries as can run. The program waits a minute for their responses.
func (m *member) fill() (last *QueryResponse) {
	for range queriesMax {
		last = m.query(&QueryParam{FilterNodes: []string{m.conf.NodeName}, Timeout: time.Minute})
		last.ResponseCh()
	}
	return last
}

func TestSeriesOfQueriesDoesNotWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		b.respond()
		began := time.Now()
		for range queriesMax + 10 {
			r := a.query(&QueryParam{FilterNodes: []string{"n1", "n1"}, Timeout: time.Hour})
			testutil.Want(t, "responder", (<-r.ResponseCh()).From, "n1")
		}
		testutil.Want(t, "duration", time.Since(began).Truncate(time.Minute), 0)
		testutil.Want(t, "logged failures", strings.Count(a.log.String(), "failed to start"), 0)
	})
}

func TestQueryWaitsIfAllOthersAreRead(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start(0)
		last := a.fill()
		r := a.query(&QueryParam{Timeout: time.Second})
		testutil.Want(t, "time since the others ended", time.Since(last.Deadline()).Truncate(time.Second), 0)
		testutil.Want(t, "time for replies", time.Until(r.Deadline()), time.Second)
		w.Pass(settleTime)
		testutil.Want(t, "queries in memory after their deadlines", len(a.queries.list), 0)
	})
}

func TestCloseAndShutdownEndTheWaitForRoom(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.start(0)
		last, began := a.fill(), time.Now()
		time.AfterFunc(time.Second, last.Close)
		a.query(nil).ResponseCh()
		time.AfterFunc(time.Second, func() { _ = a.Shutdown() })
		if _, err := a.Query("q", nil, nil); !errors.Is(err, agent.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
		testutil.Want(t, "wait", time.Since(began).Truncate(time.Second), 2*time.Second)
	})
}

func TestRunningQueriesMakeNoCommandFail(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.pair(withKey(1))
		last := a.fill()
		testutil.Require(t, a.SetTags(testutil.Tags("v=1")))
		testutil.Require(t, a.RemoveFailedNode("unknown"))
		a.join(1)
		testutil.Want(t, "the queries have ended", last.Finished(), false)
		testutil.Require(t, errorOf(a.KeyManager().ListKeys()))
	})
}

func TestNewQueryDoesNotGiveWayBeforeItIsRead(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		b.respond()
		a.fill().Close()
		w.Pass(keepTime)
		p := &QueryParam{FilterNodes: []string{"n1"}}
		w.Lose(1)
		time.AfterFunc(time.Millisecond, func() { w.Lose(0) })
		first := a.query(p)
		a.query(p)
		testutil.Want(t, "responder", (<-first.ResponseCh()).From, "n1")
	})
}

func TestClosedQueryIsRepeatedBeforeItGivesWay(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		a.fill().Close()
		w.Pass(keepTime)
		p := &QueryParam{FilterNodes: []string{"n1"}}
		w.Lose(1)
		time.AfterFunc(time.Millisecond, func() { w.Lose(0) })
		a.query(p).Close()
		a.query(p).Close()
		b.wantEvents("query: q", "query: q")
	})
}
