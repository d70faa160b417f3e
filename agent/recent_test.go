package agent

import (
	"strconv"
	"testing"
)

func TestRecentChangesAreTheLatestInOrder(t *testing.T) {
	var r recentChanges
	for n := 1; n <= 2*recentChangesMax+1; n++ {
		r.add(RecentChange{Member: strconv.Itoa(n)})
		list := r.list()
		kept := min(n, recentChangesMax)
		first, last := strconv.Itoa(n-kept+1), strconv.Itoa(n)
		if len(list) != kept || list[0].Member != first || list[kept-1].Member != last {
			t.Fatalf("after %d changes: got %d from %s, want %d from %s to %s", n, len(list), list[0].Member, kept, first, last)
		}
	}
}
