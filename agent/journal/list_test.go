package journal

import (
	"strconv"
	"testing"
)

func TestLongListEndsInTheNumberOfOtherItems(t *testing.T) {
	items := []int{1, 2, 3, 4}
	for n, want := range []string{"", "1", "1, 2", "1, 2; and 1 more", "1, 2; and 2 more"} {
		if got := JoinFirst(items[:n], 2, strconv.Itoa, ", ", "; "); got != want {
			t.Errorf("%d items: got %q, want %q", n, got, want)
		}
	}
}
