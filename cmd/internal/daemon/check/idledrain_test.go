package check

import (
	"strings"
	"testing"
)

func TestOnlyDrainsWithoutACheckAreReported(t *testing.T) {
	for _, tt := range []struct{ tags, checked, want string }{
		{"port_http drain_http", "http", ""},
		{"port_http drain_http", "", `the tag drain_http does not drain anything, because there is no check "http"`},
		{"port_http drain_htp", "http", "the tag drain_htp does not drain anything"},
		{"port_http drain_\x1b", "http", `the tag "drain_\x1b" does not drain anything`},
		{"port_http drain_timeout", "", ""},
	} {
		tags := make(map[string]string)
		for key := range strings.FieldsSeq(tt.tags) {
			tags[key] = "80"
		}
		got := strings.Join(IdleDrainWarnings(tags, strings.Fields(tt.checked)), "\n")
		if !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("tags %q, checks %q: got %q, want %q", tt.tags, tt.checked, got, tt.want)
		}
	}
}
