package values

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/runlink"
	"serf/agent/shared/valuetable"
)

const (
	// exchangeTimeout includes saveTimeout, so that a member with a hung disk still replies.
	exchangeTimeout = 5 * time.Second
	saveTimeout     = 4 * time.Second
	// exchangesMax is the number of members that one write or catch-up contacts concurrently.
	exchangesMax = 32
	// spreadTimeout ends a write before its client gives up, even if thousands of members have just
	// gone silent. Repairs reach the remaining members.
	spreadTimeout = 30 * time.Second
)

// message is a request or a reply. A reply has the table if the sums differ.
type message struct {
	// To is the member for which a request is meant. A host of another cluster may have taken over
	// its address.
	To        []byte            `json:"to,omitempty"`
	Sum       []byte            `json:"sum,omitempty"`
	Table     *valuetable.Table `json:"table,omitempty"`
	IsCurrent bool              `json:"current,omitempty"`
	IsSaved   bool              `json:"saved,omitempty"` // in the reply to a table
}

// offer returns a message with the whole table.
func (s *Store) offer() message {
	isCurrent := s.current.isSet() // before the table, which may only just have become current
	now := s.state.Load()
	return message{Sum: now.sum, Table: &now.table, IsCurrent: isCurrent}
}

func decodeMessage(b []byte) (m message, err error) {
	if len(b) > tableBytesMax {
		return m, errors.New("the message is too large")
	}
	if err := json.Unmarshal(b, &m); err != nil || m.Table == nil {
		return m, err
	}
	return m, m.Table.Check()
}

// merge adds the table of m, if it has one.
func (s *Store) merge(m message) {
	if m.Table == nil {
		return
	}
	_ = s.update(func(t valuetable.Table) (valuetable.Table, error) { return valuetable.Merge(t, *m.Table), nil })
	if m.IsCurrent {
		s.setCurrent() // before follow, so that a write does not make each receiver ask all members
	}
	s.follow()
}

// reply returns the reply to a request, or nil if it is rejected.
func (s *Store) reply(ctx context.Context, request runlink.Request) []byte {
	q, err := decodeMessage(request.Body)
	if err != nil {
		s.log.PrintfLimited("values request", journal.Warn, component, "Rejecting an invalid request from member %q: %v", request.Origin.Name, err)
	}
	if err != nil || string(q.To) != s.agent.Name() {
		return nil
	}
	s.merge(q)
	isSaved := q.Table != nil && s.disk.await(ctx, min(saveTimeout, s.link.HoldMax()))
	r := s.offer()
	r.IsSaved = isSaved
	if bytes.Equal(r.Sum, q.Sum) {
		r.Table = nil
	}
	return encode(r)
}

var errUnsupported = errors.New("the member does not support values")

// send sends q to a member, and merges the reply.
func (s *Store) send(ctx context.Context, to *agent.Member, q message) (message, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	q.To = []byte(to.Name)
	b, err := s.link.Exchange(ctx, to.Addr, encode(q))
	// A member without values closes the stream, but so does one that crashes or restarts just now.
	if errors.Is(err, io.EOF) && s.link.IsRunning(ctx, to) {
		if b, err = s.link.Exchange(ctx, to.Addr, encode(q)); errors.Is(err, io.EOF) {
			err = errUnsupported
		}
	}
	if err != nil {
		return message{}, err
	}
	r, err := decodeMessage(b)
	if err != nil {
		return message{}, err
	}
	s.merge(r)
	return r, nil
}

// compare leaves both members with the merged table. It sends the local table only if the member
// lacks a part of it.
func (s *Store) compare(ctx context.Context, to *agent.Member) (message, error) {
	q := s.offer()
	q.Table = nil
	r, err := s.send(ctx, to, q)
	if merged := s.offer(); err == nil && r.Table != nil && !bytes.Equal(r.Sum, merged.Sum) {
		_, _ = s.send(ctx, to, merged) // a later repair tries again
	}
	return r, err
}

// inParallel calls f with each index below n until f returns false, and waits for the calls.
func inParallel(n int, f func(i int) (proceed bool)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(n, exchangesMax) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if !f(i) {
					next.Store(int64(n))
				}
			}
		})
	}
	wg.Wait()
}

// others returns the other alive members in random order.
func (s *Store) others() []*agent.Member {
	members := slices.DeleteFunc(s.agent.Members(), func(m *agent.Member) bool {
		return m.Status != agent.StatusAlive || m.Name == s.agent.Name()
	})
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members
}

// spread sends the table to all members, and waits until they have saved it.
func (s *Store) spread(ctx context.Context) valuetable.Result {
	limited, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	members := slices.DeleteFunc(s.agent.Members(), func(m *agent.Member) bool {
		return m.Name == s.agent.Name()
	})
	names, receipts := make([]string, len(members)), make([]valuetable.Receipt, len(members))
	inParallel(len(members), func(i int) bool {
		names[i], receipts[i] = members[i].Name, s.deliver(limited, members[i])
		return true
	})
	own := valuetable.Received
	if s.disk.await(ctx, saveTimeout) {
		own = valuetable.Saved
	}
	return valuetable.Tally(append(names, s.agent.Name()), append(receipts, own))
}

func (s *Store) deliver(ctx context.Context, to *agent.Member) valuetable.Receipt {
	if to.Status != agent.StatusAlive { // a host that reboots leaves first
		return valuetable.Failed
	}
	if ctx.Err() != nil {
		return valuetable.Silent
	}
	switch r, err := s.send(ctx, to, s.offer()); {
	case errors.Is(err, errUnsupported):
		return valuetable.Unsupported
	case err != nil:
		return valuetable.Silent
	case r.IsSaved:
		return valuetable.Saved
	}
	return valuetable.Received
}
