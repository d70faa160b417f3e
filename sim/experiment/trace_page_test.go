package experiment

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"serf/sim"
	"serf/sim/testutil"
)

func TestTracePageHasAllChanges(t *testing.T) {
	var page TracePage
	page.Add(&sim.Change{At: 1, Event: "crash", Hosts: []string{"a</script>"}})
	page.Add(&sim.Change{At: 2, Observer: "b", Member: "a</script>", Old: "alive", New: "suspect", Cause: "probe failed", Path: []string{"b"}})
	page.Add(&sim.Change{At: 3, Observer: "c", Member: "a</script>", Old: "alive", New: "suspect", Cause: "suspect message", Path: []string{"b", "c"}})
	got := dataOf(t, &page)
	last := got.Changes[len(got.Changes)-1]
	name := func(i any) string { return got.Names[int(i.(float64))] }
	if len(got.Changes) != 2 || len(got.Events) != 1 || got.End != 3 || name(last[1]) != "c" || name(last[2]) != "a</script>" || name(last[5]) != "b" {
		t.Errorf("the page has %+v", got)
	}
}

func TestLargeTraceLeavesOutWholeQuietMembers(t *testing.T) {
	const members = 800
	var page TracePage
	for i := range members * members {
		page.Add(&sim.Change{Observer: strconv.Itoa(i / members), Member: strconv.Itoa(i % members), New: "alive"})
	}
	page.Add(&sim.Change{At: 1, Event: "crash", Hosts: []string{"799"}})
	page.Add(&sim.Change{At: 2, Observer: "0", Member: "798", New: "suspect"})
	got := dataOf(t, &page)
	changes := make(map[string]int)
	for _, c := range got.Changes {
		changes[got.Names[int(c[2].(float64))]]++
	}
	testutil.Want(t, "changes about the crashed member", changes["799"], members)
	testutil.Want(t, "changes about the suspected member", changes["798"], members+1)
	testutil.Want(t, "members that are shown or omitted", len(changes)+len(got.Omitted), members)
	testutil.Want(t, "changes", len(got.Changes), len(changes)*members+1)
	testutil.Want(t, "eventful members that are omitted", got.OmittedEventful, 0)
}

func TestTraceEndsWhenOneMemberFillsThePage(t *testing.T) {
	var page TracePage
	page.Add(&sim.Change{Observer: "a", Member: "b", New: "suspect"})
	for i := range traceChangesMax + 10 {
		page.Add(&sim.Change{At: float64(i), Observer: "b", Member: "a", New: "suspect"})
	}
	testutil.Want(t, "truncated", page.data.IsTruncated, true)
	testutil.Want(t, "end", page.data.End, traceChangesMax)
	testutil.WantEqual(t, "omitted", page.omitted(), []bool{false, true})
}

func dataOf(t *testing.T, page *TracePage) (got traceData) {
	t.Helper()
	var text strings.Builder
	testutil.Require(t, page.WriteHTML(&text, "3 members", "serfsim run"))
	_, data, _ := strings.Cut(text.String(), `<script type="application/json" id="trace">`)
	data, _, _ = strings.Cut(data, "</script>")
	testutil.Require(t, json.Unmarshal([]byte(data), &got))
	return got
}
