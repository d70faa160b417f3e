package serf

import (
	"errors"
	"slices"
	"sync"
	"time"

	"serf/agent"
)

const (
	// queriesMax is the number of queries that the agent runs at a time.
	queriesMax = 1024
	// roomInterval is the time between two searches for a query that can give way.
	roomInterval = 10 * time.Millisecond
)

// runningQueries are the queries that the local member has sent.
//
// Programs for HashiCorp's library rarely close a query, and some never look at its replies. Each
// query occupies the agent until its deadline, so the agent would soon reject all further queries.
type runningQueries struct {
	// turn holds a token while a caller makes room or starts a query. Callers thus get room in the
	// order of their calls.
	turn chan struct{}

	mu   sync.Mutex
	list []*QueryResponse // oldest first
}

func newRunningQueries() runningQueries { return runningQueries{turn: make(chan struct{}, 1)} }

// start calls send when there is room, and receives the replies in the background.
func (q *runningQueries) start(send func() (*QueryResponse, error)) (r *QueryResponse, err error) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	q.shrinkBelow(queriesMax) // the agent would log each rejection
	err = q.retry(func() (err error) {
		r, err = send()
		return err
	})
	if err != nil {
		return nil, err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, r)
	go func() {
		r.receive()
		q.take(func(other *QueryResponse) bool { return other == r })
	}()
	return r, nil
}

// withRoom runs a command that sends queries of its own, such as a key operation.
func (q *runningQueries) withRoom(command func() error) error {
	if err := command(); !errors.Is(err, agent.ErrBusy) {
		return err
	}
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	return q.retry(command)
}

// retry runs command, and repeats it with fewer running queries while the agent is busy.
func (q *runningQueries) retry(command func() error) error {
	for {
		running := q.len()
		if err := command(); !errors.Is(err, agent.ErrBusy) || running == 0 {
			return err
		}
		q.shrinkBelow(running)
	}
}

// shrinkBelow ends the oldest queries without a reader, or else waits, until fewer than n are
// running. Shutdown ends all queries, and thus the wait.
func (q *runningQueries) shrinkBelow(n int) {
	for q.len() >= n {
		now := time.Now()
		r := q.take(func(r *QueryResponse) bool { return r.mayGiveWay(now) })
		if r == nil {
			time.Sleep(roomInterval)
			continue
		}
		r.query.Close()
	}
}

func (q *runningQueries) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list)
}

// take removes and returns the oldest query that matches, or returns nil.
func (q *runningQueries) take(matches func(*QueryResponse) bool) *QueryResponse {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.list, matches)
	if i < 0 {
		return nil
	}
	r := q.list[i]
	q.list = slices.Delete(q.list, i, i+1)
	return r
}
