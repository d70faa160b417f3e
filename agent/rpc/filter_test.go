package rpc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
)

// slowExpression complies with all size limits, but takes 20 ms for a name of 240 bytes: 20 minutes
// for the largest member table.
const slowExpression = "(a?){1000}(b?){900}c"

// longNames returns members that have names of 240 bytes.
func longNames(n int) []*eventbus.Member {
	members := make([]*eventbus.Member, n)
	for i := range members {
		members[i] = &eventbus.Member{Name: fmt.Sprintf("%s%05d", strings.Repeat("a", 235), i)}
	}
	return members
}

func TestSlowFilterFailsWithoutDelayingOtherClients(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{members: longNames(1 << 16)}, ServerConfig{})
	c, other := dialClient(t, addr, ""), dialClient(t, addr, "")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // the filter takes 20 minutes
	defer cancel()
	answered := make(chan error, 1)
	go func() {
		_, err := c.MembersFiltered(ctx, nil, "", slowExpression)
		answered <- err
	}()
	if _, err := other.Stats(t.Context()); err != nil {
		t.Errorf("another client: %v", err)
	}
	err := <-answered
	if want := "Filter too expensive: matching took more than 1s after "; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Fatalf("got %v, want %q", err, want)
	}
	if _, err := c.Stats(t.Context()); err != nil {
		t.Errorf("the next request of the client: %v", err)
	}
}

func TestFilterTimeIsLimited(t *testing.T) {
	f, err := newFilter(filterRequest{Name: "a+0000[0-9]"})
	if err != nil {
		t.Fatal(err)
	}
	clock := func(step time.Duration) func() time.Time {
		now := time.Now()
		return func() time.Time { now = now.Add(step); return now }
	}
	members := longNames(10)
	if passed, err := f.pass(t.Context(), members, clock(filterTimeMax/10)); err != nil || len(passed) != 10 {
		t.Errorf("got %d members, %v within the time", len(passed), err)
	}
	if passed, err := f.pass(t.Context(), members, clock(filterTimeMax/8)); passed != nil || err == nil || !strings.HasSuffix(err.Error(), "9 of 10 members") {
		t.Errorf("got %v, %v beyond the time", passed, err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := f.pass(gone, members, time.Now); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v for a client that has disconnected", err)
	}
}

func TestLiteralFiltersMatchLikeExpressions(t *testing.T) {
	texts := []string{"", "web", "Web", "web1", "aweb", "web\n", "w.b", "web|db", "web-1 a", "é", "\uFFFD", "\xff"}
	for _, expr := range texts {
		re, wantErr := CompileFilter(expr)
		for _, value := range texts {
			members := []*eventbus.Member{{Tags: map[string]string{"role": value}}}
			got, err := MatchMembers(t.Context(), members, "", "", map[string]string{"role": expr})
			if (err == nil) != (wantErr == nil) || (err == nil && (len(got) == 1) != re.MatchString(value)) {
				t.Errorf("%q for the value %q: got %d members, %v", expr, value, len(got), err)
			}
		}
	}
}

// BenchmarkFilter matches an expression with five hundred names against the largest member table.
func BenchmarkFilter(b *testing.B) {
	members := manyMembers(1 << 16)
	f, err := newFilter(filterRequest{Name: strings.Repeat(`host-\d+|`, 500) + `node-10\.0\..*`})
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := f.pass(context.Background(), members, time.Now); err != nil {
			b.Fatal(err)
		}
	}
}

func TestTotalCostOfFilterIsBounded(t *testing.T) {
	large := strings.Repeat("a", filterCostMax*6/10)
	if _, err := newFilter(filterRequest{Name: large}); err != nil {
		t.Errorf("one large expression: %v", err)
	}
	for _, q := range []filterRequest{{Name: large, Status: large}, {Tags: map[string]string{"a": large, "b": large}}} {
		if _, err := newFilter(q); err == nil || !strings.Contains(err.Error(), "too expensive") {
			t.Errorf("two large expressions: got %v", err)
		}
	}
}
