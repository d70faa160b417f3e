package typo

import (
	"strings"
	"testing"
)

func TestDistance(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "abc", 3}, {"memers", "members", 1}, {"tag", "tags", 1}, {"joni", "join", 1}, {"ojni", "join", 2}, {"kitten", "sitting", 3},
		{strings.Repeat("a", WordBytesMax+1), strings.Repeat("b", 100), WordBytesMax}} {
		if got := distance(tt.a, tt.b); got != tt.want {
			t.Errorf("%q and %q: got %d, want %d", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestNearestSuggestsOnlyLikelyWords(t *testing.T) {
	words := []string{"i", "to", "role", "node", "join", "status", "members", "member", "retry_interval"}
	for name, want := range map[string]string{
		"joni": "join", "JOIN": "join", "stauts": "status", "sattsu": "status", "too": "to", "rety_intervall": "retry_interval",
		"membr": "member", // the nearer one
		"rode":  "role",   // the first one
		"zone":  "", "": "", "x": "", "t": "", "ety_intervall": "", strings.Repeat("a", WordBytesMax+1): "",
	} {
		if got := Nearest(name, words); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
