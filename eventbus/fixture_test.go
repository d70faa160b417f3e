package eventbus

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var errNotOurs = errors.New("not a message of this package")

func unmapped(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }

// addrOf returns the address of member i.
func addrOf(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 7946)
}

// cluster returns n alive members named n00000, n00001, …
func cluster(n int) []*Member {
	members := make([]*Member, n)
	for i := range members {
		members[i] = &Member{
			Name: fmt.Sprintf("n%05d", i), Addr: addrOf(i), Status: StatusAlive, Versions: Versions{1, 5, 2, 2, 5, 5},
			Tags: map[string]string{"role": []string{"web", "db"}[i%2]},
		}
	}
	return members
}

func newUser(t testing.TB, change ...func(*UserConfig)) *UserEvents {
	t.Helper()
	cfg := DefaultUser()
	for _, f := range change {
		f(&cfg)
	}
	u, err := NewUserEvents(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// newQueries returns the Queries of the member n00000.
func newQueries(t testing.TB, change ...func(*QueryConfig)) *Queries {
	t.Helper()
	cfg := DefaultQuery()
	cfg.Name, cfg.Source = "n00000", addrOf(0)
	for _, f := range change {
		f(&cfg)
	}
	q, err := NewQueries(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func random() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// ask starts a query and returns its ID and a copy of its message.
func ask(t testing.TB, q *Queries, p QueryParams, members []*Member) (QueryID, []byte) {
	t.Helper()
	id, b, err := q.Start(start, &p, members, random())
	if err != nil {
		t.Fatal(err)
	}
	return id, slices.Clone(b)
}

// handleReply passes an ack, or a response with the given payload, to q.
func handleReply(t testing.TB, q *Queries, at time.Duration, id QueryID, from string, payload []byte) {
	t.Helper()
	m := ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte(from), Payload: payload}
	if payload == nil {
		m.Flags = FlagAck
	}
	if err := q.HandleResponse(start.Add(at), AppendResponse(nil, &m)); err != nil {
		t.Fatal(err)
	}
}

// updates returns the updates of q as texts: "ack a", "a: payload", "end complete 1/2 acks=…".
func updates(q *Queries) []string {
	var delivered []string
	for u, ok := q.Next(); ok; u, ok = q.Next() {
		switch u.Kind {
		case UpdateAck:
			delivered = append(delivered, "ack "+u.From)
		case UpdateResponse:
			delivered = append(delivered, u.From+": "+string(u.Payload))
		case UpdateEnd:
			why := map[EndReason]string{EndComplete: "complete", EndTimeout: "timeout", EndCancelled: "cancelled"}[u.End.Why]
			delivered = append(delivered, fmt.Sprintf("end %s expected=%d acks=%d responses=%d", why, u.End.Expected, u.End.Acks, u.End.Responses))
		}
	}
	return delivered
}

func wantUpdates(t *testing.T, q *Queries, want ...string) {
	t.Helper()
	if got := updates(q); !slices.Equal(got, want) {
		t.Errorf("updates:\ngot  %q\nwant %q", got, want)
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got error %v, want %v", what, got, want)
	}
}

// sendEvent sends an event without a Pacer.
func sendEvent(u *UserEvents, name string, payload []byte, coalesce bool) ([]byte, Event, error) {
	d := PendingEvent{Name: name, Payload: payload, Coalesce: coalesce}
	if err := u.Check(d); err != nil {
		return nil, Event{}, err
	}
	return u.Send(d)
}

func matches(m *matcher, filters [][]byte, name string, tags map[string]string) bool {
	matched, _ := m.match(filters, name, tags)
	return matched
}

// grown names the counters that differ between two stats.
func grown[T any](before, after T) string {
	var names []string
	a, b := reflect.ValueOf(before), reflect.ValueOf(after)
	for i := range a.NumField() {
		if !a.Field(i).Equal(b.Field(i)) {
			names = append(names, a.Type().Field(i).Name)
		}
	}
	return strings.Join(names, " ")
}

func memberNames(members []*Member) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

func userAt(ltime uint64, name string) *UserMessage {
	return &UserMessage{LTime: ltime, Name: []byte(name)}
}

func arrive(u *UserEvents, ltime uint64, name string) Arrival {
	a, _ := u.Arrive(AppendUser(nil, userAt(ltime, name)), Transit{})
	return a
}

func eventNames(events []Event) (names []string) {
	for _, e := range events {
		names = append(names, e.Name)
	}
	return names
}
