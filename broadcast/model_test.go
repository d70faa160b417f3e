package broadcast

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// model is the queue as a slice that is sorted when needed.
type model struct {
	cfg      Config
	items    []modelItem
	lastID   ID
	finished []Finished
	stats    Stats
}

type modelItem struct {
	name      string
	message   string
	id        ID
	transmits int
	notify    bool
	once      bool
	until     int64
}

func (m *model) sort() {
	slices.SortFunc(m.items, func(a, b modelItem) int {
		if m.cfg.OldestFirst {
			return cmp.Or(cmp.Compare(a.transmits, b.transmits), cmp.Compare(a.id, b.id))
		}
		return cmp.Or(cmp.Compare(a.transmits, b.transmits), cmp.Compare(len(b.message), len(a.message)), cmp.Compare(b.id, a.id))
	})
}

func (m *model) drop(i int, why Reason) {
	if it := m.items[i]; it.notify {
		m.finished = append(m.finished, Finished{it.id, why})
	}
	m.items = slices.Delete(m.items, i, i+1)
	switch why {
	case Sent:
		m.stats.Sent++
	case Replaced:
		m.stats.Replaced++
	}
}

func (m *model) push(name, message string, notify bool) {
	if i := slices.IndexFunc(m.items, func(it modelItem) bool { return name != "" && it.name == name }); i >= 0 {
		m.drop(i, Replaced)
	}
	m.stats.Dropped += m.prune(m.cfg.LenMax - 1)
	m.stats.Pushed++
	m.lastID++
	m.items = append(m.items, modelItem{name: name, message: message, id: m.lastID, notify: notify})
}

func (m *model) prune(max int) (dropped uint64) {
	m.sort()
	for ; len(m.items) > max; dropped++ {
		m.drop(len(m.items)-1, Dropped)
	}
	return dropped
}

// take searches from the start of the order for each message.
func (m *model) take(overhead, budget, members int, s Selection) (messages []string, used int) {
	m.sort()
	var taken []modelItem
	for len(messages) < BatchLenMax && budget-used-overhead > 0 {
		transmits, skipped := -1, 0
		i := slices.IndexFunc(m.items, func(it modelItem) bool {
			if it.transmits != transmits {
				transmits, skipped = it.transmits, 0
			}
			if it.transmits < s.From || it.transmits >= s.Below {
				return false
			}
			fits := len(it.message) <= budget-used-overhead && skipped <= skippedMax
			if !fits && m.cfg.OldestFirst {
				skipped++
			}
			return fits
		})
		if i < 0 {
			break
		}
		it := m.items[i]
		messages = append(messages, it.message)
		used += len(it.message) + overhead
		m.items = slices.Delete(m.items, i, i+1)
		taken = append(taken, it)
	}
	for _, it := range taken {
		it.transmits += s.Copies
		m.items = append(m.items, it)
		m.stats.Transmits += uint64(s.Copies)
		m.stats.TransmitBytes += uint64(s.Copies * len(it.message))
		limit := max(TransmitLimit(m.cfg.RetransmitMult, members), m.cfg.TransmitMin)
		if it.once || it.transmits >= limit {
			m.drop(len(m.items)-1, Sent)
		}
	}
	return messages, used
}

func TestQueueBehavesLikeASortedSlice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{
			RetransmitMult: rapid.IntRange(0, 4).Draw(t, "mult"),
			TransmitMin:    rapid.SampledFrom([]int{0, 0, 3}).Draw(t, "min"),
			OldestFirst:    rapid.Bool().Draw(t, "oldestFirst"),
			LenMax:         rapid.SampledFrom([]int{1, 2, 5, 50, 1000}).Draw(t, "lenMax"),
		}
		q, m := New(cfg), &model{cfg: cfg}
		var sum int
		q.SumInto(&sum)
		compare := func() {
			var unsent, bytes, awaited int
			for _, it := range m.items {
				if it.transmits == 0 {
					unsent, bytes = unsent+1, bytes+len(it.message)
				}
				if it.transmits == 0 && it.notify {
					awaited++
				}
			}
			if n, size := q.UnsentSize(); n != unsent || size != bytes || q.Unsent() != awaited || q.Stats() != m.stats || sum != q.Len() {
				t.Fatalf("got %d unsent of %d bytes, %d awaited, sum %d and %+v, want %d, %d, %d and %+v",
					n, size, q.Unsent(), sum, q.Stats(), unsent, bytes, awaited, m.stats)
			}
			if q.Len() != len(m.items) {
				t.Fatalf("got %d queued, want %d", q.Len(), len(m.items))
			}
			for _, want := range m.finished {
				if got, ok := q.NextFinished(); !ok || got != want {
					t.Fatalf("got finished %v (%v), want %v", got, ok, want)
				}
			}
			if got, ok := q.NextFinished(); ok {
				t.Fatalf("got finished %v, want none", got)
			}
			m.finished = m.finished[:0]
		}
		t.Repeat(map[string]func(*rapid.T){
			"push": func(t *rapid.T) {
				name := rapid.SampledFrom([]string{"", "a", "b", "c", "d", "e", "f", "g"}).Draw(t, "name")
				message := fmt.Sprintf("%0*d", rapid.IntRange(3, 40).Draw(t, "size"), m.lastID)
				notify := rapid.Bool().Draw(t, "notify")
				m.push(name, message, notify)
				if id, err := q.Push(name, []byte(message), notify); err != nil || id != m.lastID {
					t.Fatalf("got id %d and error %v, want %d", id, err, m.lastID)
				}
			},
			"push once": func(t *rapid.T) {
				message := fmt.Sprintf("%0*d", rapid.IntRange(3, 40).Draw(t, "size"), m.lastID)
				m.push("", message, false)
				m.items[len(m.items)-1].once = true
				if err := q.PushOnce("", []byte(message)); err != nil {
					t.Fatal(err)
				}
			},
			"push repeated": func(t *rapid.T) {
				name := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "name")
				unsent := slices.ContainsFunc(m.items, func(it modelItem) bool { return it.name == name && it.transmits == 0 })
				m.push(name, "repeated", false)
				if !unsent {
					m.items[len(m.items)-1].transmits = 1
				}
				m.items[len(m.items)-1].until = rapid.Int64Range(1, 9).Draw(t, "until")
				if _, err := q.PushRepeated(name, []byte("repeated"), false); err != nil {
					t.Fatal(err)
				}
				q.LimitLast(m.items[len(m.items)-1].until)
			},
			"expire": func(t *rapid.T) {
				now, next := rapid.Int64Range(0, 9).Draw(t, "now"), int64(math.MaxInt64)
				m.items = slices.DeleteFunc(m.items, func(it modelItem) bool {
					if it.until > now {
						next = min(next, it.until)
					}
					return it.until != 0 && it.until <= now
				})
				if got := q.Expire(now); got != next {
					t.Fatalf("next expiry at %d, want %d", got, next)
				}
			},
			"finish": func(t *rapid.T) {
				name := rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "name")
				if i := slices.IndexFunc(m.items, func(it modelItem) bool { return it.name == name && it.transmits > 0 }); i >= 0 {
					m.drop(i, Sent)
				}
				q.Finish([]byte(name))
			},
			"burst": func(t *rapid.T) {
				for range rapid.IntRange(1, 700).Draw(t, "count") {
					m.push("", "burst", false)
					if _, err := q.Push("", []byte("burst"), false); err != nil {
						t.Fatal(err)
					}
				}
			},
			"take": func(t *rapid.T) {
				overhead := rapid.IntRange(0, 3).Draw(t, "overhead")
				budget := rapid.IntRange(-1, 300).Draw(t, "budget")
				members := rapid.SampledFrom([]int{0, 1, 9, 10, 100}).Draw(t, "members")
				var b Batch
				s := rapid.SampledFrom([]Selection{{0, math.MaxInt, 1}, {1, math.MaxInt, 1}, {0, 1, 4}}).Draw(t, "selection")
				used := q.TakeSome(&b, overhead, budget, members, s)
				want, wantUsed := m.take(overhead, budget, members, s)
				var got []string
				for message := range b.All {
					got = append(got, string(message))
				}
				if !slices.Equal(got, want) || used != wantUsed {
					t.Fatalf("got %q using %d, want %q using %d", got, used, want, wantUsed)
				}
			},
			"prune": func(t *rapid.T) {
				max := rapid.IntRange(0, 60).Draw(t, "max")
				q.Prune(max)
				m.stats.Pruned += m.prune(max)
			},
			"": func(*rapid.T) { compare() },
		})
	})
}
