package logtext

import (
	"slices"
	"strings"
	"testing"
)

func TestOmittedNamesAreCounted(t *testing.T) {
	shown := strings.Repeat("web, ", 19) + "web"
	for n, want := range map[int]string{20: shown, 21: shown + ", and 1 more", 5000: shown + ", and 4980 more"} {
		if got := SomeNames(slices.Repeat([]string{"web"}, n)); got != want {
			t.Errorf("%d names: got %q, want %q", n, got, want)
		}
	}
}
