package serverlist

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

func TestOnlySuspectsAreCheckedEarly(t *testing.T) {
	for view, want := range map[string]string{
		"a b c":                   "",
		"a b,suspect c":           "b",
		"a b,suspect,drained c":   "",
		"a b,suspect,deploying c": "",
		"a b,suspect,down c":      "",
		"a,failed b,suspect c":    "a b",
	} {
		l := &List{Service: "http"}
		l.Update(start, parseView("a b c"))
		testutil.WantList(t, "checks with "+view, namesOf(l.Update(start, parseView(view)).Check), strings.Fields(want)...)
	}
	l := &List{Service: "http", Unchecked: true}
	testutil.WantList(t, "checks of an unchecked service", namesOf(l.Update(start, parseView("a b,suspect")).Check))
}

func TestRecentResultCountsWhenASuspectFails(t *testing.T) {
	const failed = "a b,failed c"
	for name, c := range map[string]struct {
		during  string           // the view while the checks run
		results []attempt.Result // a second apart
		age     time.Duration
		views   []string
		want    string // the list, without a further result
	}{
		"dead host":          {results: []attempt.Result{sick}, age: resultAgeMax - 1, views: []string{failed}, want: "a c"},
		"old result":         {results: []attempt.Result{sick}, age: resultAgeMax, views: []string{failed}, want: "a b c"},
		"no result yet":      {views: []string{failed}, want: "a b c"},
		"crashed agent":      {results: []attempt.Result{passed}, views: []string{failed}, want: "a b c"},
		"latest has passed":  {results: []attempt.Result{sick, sick, sick, passed}, views: []string{failed}, want: "a b c"},
		"latest has failed":  {results: []attempt.Result{passed, passed, sick}, views: []string{failed}, want: "a c"},
		"only suspect":       {results: []attempt.Result{sick, sick, sick, sick}, want: "a b c"},
		"refuted":            {results: []attempt.Result{sick}, views: []string{"a b c"}, want: "a b c"},
		"returned":           {results: []attempt.Result{sick}, views: []string{failed, "a b c"}, want: "a b c"},
		"failed again":       {results: []attempt.Result{sick}, views: []string{failed, "a b c", failed}, want: "a b c"},
		"new address":        {results: []attempt.Result{sick}, views: []string{"a b,@x c", "a b,@x,failed c"}, want: "a b c"},
		"view is doubtful":   {results: []attempt.Result{sick}, views: []string{"doubtful " + failed}, want: "a c"},
		"probes have failed": {during: "unanswered a b c", results: []attempt.Result{sick}, views: []string{failed}, want: "a c"},
	} {
		l, now := &List{Service: "http"}, start
		if c.during == "" {
			c.during = "a b,suspect c"
		}
		l.Update(now, parseView("a b c"))
		l.Update(now, parseView(c.during))
		for _, failure := range c.results {
			now = now.Add(time.Second)
			l.Record(now, "b", netip.AddrPortFrom(addrOf("b").Addr(), 80), failure)
			l.Update(now, parseView(c.during))
		}
		for _, view := range c.views {
			l.Update(now.Add(c.age), parseView(view))
		}
		testutil.WantList(t, name, namesOf(l.Last), strings.Fields(c.want)...)
	}
}

func TestFirstResultAfterTheReportStillDecidesAlone(t *testing.T) {
	for _, c := range []struct {
		early, next attempt.Result
		want        string
	}{{sick, passed, "a b"}, {passed, sick, "a"}} {
		l, addr := &List{Service: "http"}, netip.AddrPortFrom(addrOf("b").Addr(), 80)
		l.Update(start, parseView("a b,suspect"))
		l.Record(start, "b", addr, c.early)
		l.Update(start, parseView("a b,failed"))
		l.Record(start, "b", addr, c.next)
		l.Update(start, parseView("a b,failed"))
		testutil.WantList(t, "list", namesOf(l.Last), strings.Fields(c.want)...)
	}
}
