package joiner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

func host(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(i)}), DefaultPort)
}

// newJoiner returns the joiner of a lone agent at host(1). The name "all" has hosts 1 to n.
func newJoiner(n int, seeds ...string) *Joiner {
	names := make(testutil.FixedNames)
	for i := range n {
		names["all"] = append(names["all"], host(i+1).Addr())
	}
	local := &membership.Member{Addr: host(1), Status: eventbus.StatusAlive}
	var v views.History
	v.Publish(&membership.View{Members: []*membership.Member{local}, Local: local})
	return New(names, host(1), seeds, &v, journal.New(journal.Options{}))
}

func TestListIsContactedInGroupsUntilOneResponds(t *testing.T) {
	for responds, want := range map[bool]int{true: listDialsMax, false: hostAddrsMax} {
		synctest.Test(t, func(t *testing.T) {
			var contacts atomic.Int64
			n, failures, err := newJoiner(100).Join(t.Context(), []string{"dns+all"}, "", func(_ context.Context, to []membership.JoinTarget) Result {
				contacts.Add(1)
				if to[0].Addr == host(1) {
					t.Error("the agent contacts itself")
				}
				if responds {
					return Result{Joined: 1}
				}
				return Result{Failures: []membership.JoinFailure{{Target: to[0], Err: io.ErrUnexpectedEOF}}}
			})
			if int(contacts.Load()) != want || (n > 0) != responds || (len(failures) == 0) != responds || err != nil {
				t.Errorf("got %d, %v, %v after %d contacts, want %d contacts", n, failures, err, contacts.Load(), want)
			}
		})
	}
}

func TestJoinFailsIfNoStateWasMerged(t *testing.T) {
	lost := membership.JoinFailure{Err: io.EOF}
	for want, merges := range map[int][]membership.JoinFailure{0: {lost}, 1: {lost, {}}} {
		n, failures, _ := newJoiner(0).Join(t.Context(), []string{host(2).String()}, "", func(context.Context, []membership.JoinTarget) Result {
			return Result{Joined: 1, Merges: merges}
		})
		if n != want || errors.Is(errors.Join(failures...), ErrNoState) != (want == 0) {
			t.Errorf("got %d and %v, want %d", n, failures, want)
		}
	}
}

func TestListWithoutAMergedStateHasOnlyThatFailure(t *testing.T) {
	contact := func(context.Context, []membership.JoinTarget) Result {
		return Result{Joined: 1, Merges: []membership.JoinFailure{{Err: io.EOF}}}
	}
	_, failures, _ := newJoiner(2).Join(t.Context(), []string{"dns+all"}, "", contact)
	if len(failures) != 1 || !errors.Is(failures[0], ErrNoState) {
		t.Errorf("got %q, want only ErrNoState", failures)
	}
}

func TestListsThatShareAMemberHaveNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		contact := func(context.Context, []membership.JoinTarget) Result {
			return Result{Joined: 1}
		}
		addrs := []string{"dns+all", "dns+all:7946"}
		n, failures, err := newJoiner(2).Join(t.Context(), addrs, "", contact)
		if n != 1 || len(failures) > 0 || err != nil {
			t.Errorf("got %d, %q, %v, want 1 and no failure", n, failures, err)
		}
	})
}

// A seed has tried the IPv6 address of this host first. A seed has no failure of its own for that.
func TestListFailsIfItsSharedAddressWasNotJoined(t *testing.T) {
	l := listAttempt{
		joinAttempt: &joinAttempt{Joiner: newJoiner(1)},
		list:        &joinList{text: "dns+all"}, hasSelf: true, overlaps: true,
	}
	if err := l.failure(); !errors.Is(err, errOnlySelf) {
		t.Errorf("got %v, want %v", err, errOnlySelf)
	}
}

func TestSeedsPassOnlyAddressesWithoutAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		addrs := []string{"dns+all", host(9).String()}
		var got string
		seeds := newJoiner(2, addrs...).NewSeeds(addrs, func(fixed, found []membership.JoinTarget) { got = fmt.Sprint(fixed, found) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		seeds.Run(ctx)
		if want := fmt.Sprint([]membership.JoinTarget{{Addr: host(9)}}, []membership.JoinTarget{{Addr: host(2)}}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestFailureOfALongListSaysThatItWasSampled(t *testing.T) {
	fail := func(_ context.Context, to []membership.JoinTarget) Result {
		return Result{Failures: []membership.JoinFailure{{Target: to[0], Err: io.ErrUnexpectedEOF}}}
	}
	list := func(format string, first, last int) string {
		var lines strings.Builder
		for i := first; i <= last; i++ {
			fmt.Fprintf(&lines, format+"\n", i)
		}
		return lines.String()
	}
	for name, tt := range map[string]struct {
		list string
		want int // addresses that the error names; 0 if all were tried
	}{
		"all are tried":            {list("127.0.0.%d", 2, hostAddrsMax+1), 0},
		"all but this agent":       {list("127.0.0.%d", 1, hostAddrsMax+1), 0},
		"one too many":             {list("127.0.0.%d", 2, hostAddrsMax+2), hostAddrsMax + 1},
		"one too many, with self":  {list("127.0.0.%d", 1, hostAddrsMax+2), hostAddrsMax + 2},
		"thousands":                {list("127.0.0.2:%d", 1, 5000), 5000},
		"names that do not exist":  {list("gone%d", 1, 100), 100},
		"names with ten addresses": {list("all:%d", 1, 4), 40},
	} {
		seeds := []string{"file:" + filepath.Join(t.TempDir(), "list")}
		testutil.WriteFile(t, strings.TrimPrefix(seeds[0], "file:"), tt.list)
		_, failures, _ := newJoiner(10, seeds...).Join(t.Context(), seeds, "", fail)
		got := 0
		_, hint, _ := strings.Cut(fmt.Sprint(failures), "only a random sample of the list's ")
		_, _ = fmt.Sscan(hint, &got) // it stays 0 without a hint
		if len(failures) != 1 || got != tt.want {
			t.Errorf("%s: got %v, want a sample of %d addresses", name, failures, tt.want)
		}
	}
}

// The error of a long list promises this.
func TestEachAttemptDrawsANewSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hosts = 100
		var contacted sync.Map
		j := newJoiner(hosts)
		for range 200 { // the chance to miss a host is below 1e-30
			_, _, _ = j.Join(t.Context(), []string{"dns+all"}, "", func(_ context.Context, to []membership.JoinTarget) Result {
				contacted.Store(to[0].Addr, true)
				return Result{Failures: []membership.JoinFailure{{Target: to[0], Err: io.ErrUnexpectedEOF}}}
			})
		}
		testutil.Want(t, "contacted hosts", len(maps.Collect(contacted.Range)), hosts-1)
	})
}
