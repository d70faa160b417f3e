package values_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

func withoutDisks(s *site)    { s.dir = "" }
func withoutHandlers(s *site) { s.noUse = true }

// fill sets all names but x to the longest text of a letter, and returns the size of the texts.
func (s *site) fill(i int, letter string) int {
	texts := map[string]string{}
	for n := 1; n < valuetable.ValuesMax; n++ {
		texts[fmt.Sprint("name", n)] = strings.Repeat(letter, valuetable.TextBytesMax)
	}
	s.setAll(i, texts)
	return len(texts) * valuetable.TextBytesMax
}

// startWired starts n hosts, and returns their network cards.
func (s *site) startWired(n int) []*wire {
	var wires []*wire
	for i := range n {
		wires = append(wires, new(wire))
		s.start(i, wires[i].attach)
	}
	s.Pass(15 * time.Second)
	return wires
}

func streamBytes(wires []*wire) int {
	total := 0
	for _, w := range wires {
		_, streams := w.take()
		total += len(streams)
	}
	return total
}

func TestChangeInAFullTableCostsItsOwnSize(t *testing.T) {
	withSite(t, 0, func(s *site) {
		wires := s.startWired(6)
		s.fill(0, "a")
		s.Pass(time.Minute)
		streamBytes(wires)
		s.set(0, "on")
		s.Pass(time.Second)
		s.want("on")
		if total := streamBytes(wires); total > 2000*len(wires) {
			s.t.Errorf("the streams had %d bytes, want at most 2,000 for each host", total)
		}
	}, withoutDisks)
}

// Members that fetched a change while the writer sends it would slow the write down.
func TestChangeIsOfferedOnlyAfterItsWriterHasSentIt(t *testing.T) {
	withSite(t, 0, func(s *site) {
		wires := s.startWired(6)
		s.set(0, "first")
		s.Pass(time.Minute)
		streamBytes(wires)
		s.set(0, "on")
		for i, w := range wires {
			packets, _ := w.take()
			testutil.Want(s.t, fmt.Sprint("offers of host ", i), bytes.Count(packets, []byte("ValueSum")), 0)
		}
		s.Pass(2 * time.Second)
		packets, _ := wires[0].take()
		testutil.Want(s.t, "an offer follows", bytes.Contains(packets, []byte("ValueSum")), true)
	}, withoutDisks)
}

// Several copies at the same time would not get through a slow link.
func TestNewHostFetchesTheTableOnce(t *testing.T) {
	withSite(t, 0, func(s *site) {
		wires := s.startWired(6)
		s.set(0, "on")
		size := s.fill(0, "a")
		s.Pass(time.Minute)
		streamBytes(wires)
		wires = append(wires, new(wire))
		s.start(6, wires[6].attach)
		s.Pass(time.Minute)
		s.want("on")
		if total := streamBytes(wires); total < size || total > size*3/2 {
			s.t.Errorf("the streams had %d bytes, want one table with %d bytes of text", total, size)
		}
	}, withoutDisks)
}

func TestConcurrentWritesWithAFrozenHostAreConfirmed(t *testing.T) {
	withSite(t, 12, func(s *site) {
		s.set(0, "on")
		s.Isolate(11) // it has not failed yet
		var wg sync.WaitGroup
		for n := range 60 {
			wg.Go(func() {
				r, err := s.hosts[0].Write(s.t.Context(), fmt.Sprint("name", n), "text")
				if err != nil {
					s.t.Error(err)
				}
				s.wantResult(r, 11, 11, true, "n11")
			})
		}
		wg.Wait()
		testutil.Want(s.t, "values on another host", s.hosts[5].Status().Values, 61)
	})
}

func TestClusterWithoutValuesSendsNothingForThem(t *testing.T) {
	withSite(t, 0, func(s *site) {
		wires := s.startWired(3)
		s.crash(2)
		s.Pass(time.Minute)
		s.start(2, wires[2].attach)
		s.Pass(5 * time.Minute)
		for i, w := range wires {
			testutil.Want(s.t, fmt.Sprint("host ", i, " mentions values"), w.mentionsValues(), false)
			testutil.Want(s.t, "the sum for its digests", s.hosts[i].Replica().Sum, 0)
		}
		s.set(0, "on")
		s.Pass(time.Second)
		testutil.Want(s.t, "a host mentions values after a write", wires[1].mentionsValues(), true)
	}, withoutHandlers)
}

// The hosts still get packets, and so stay alive. Two of them have the same outdated table.
func TestHostsWithBlockedStreamsAreStale(t *testing.T) {
	for _, blocked := range []int{1, 2} {
		withSite(t, 0, func(s *site) {
			wires := s.startWired(4)
			s.set(3, "old")
			for _, w := range wires[:blocked] {
				w.isBlocked.Store(true)
			}
			s.set(3, "new")
			s.Pass(time.Minute)
			for range 30 {
				s.Pass(5 * time.Second)
				for i, h := range s.hosts {
					if stale := h.Status().Stale; (stale != "") != (i < blocked) {
						s.t.Fatalf("%d blocked hosts: the reason why host %d is stale is %q", blocked, i, stale)
					}
				}
			}
			testutil.Want(s.t, "has counted failures", s.hosts[0].Status().FetchesFailed > 0, true)
			if _, err := s.hosts[0].agent.ReadValues(s.t.Context(), agent.ValueQuery{Strict: true}); err == nil {
				s.t.Error("a strict read has succeeded on a stale host")
			}
			for _, w := range wires {
				w.isBlocked.Store(false)
			}
			s.Pass(time.Minute)
			s.want("new")
			testutil.Want(s.t, "the reason after the repair", s.hosts[0].Status().Stale, "")
		})
	}
}

// No other member could fetch the change, and its writer has lost it.
func TestHostIsNotStaleAfterALaterTableIsLost(t *testing.T) {
	withSite(t, 0, func(s *site) {
		wires := s.startWired(3)
		s.set(0, "old")
		wires[2].isBlocked.Store(true)
		s.writeLocally(2, "lost", time.Now())
		s.Pass(time.Minute)
		testutil.Want(s.t, "is stale", s.hosts[0].Status().Stale != "", true)
		s.crash(2)
		s.Pass(2 * time.Minute)
		testutil.Want(s.t, "the reason", s.hosts[0].Status().Stale, "")
	})
}
