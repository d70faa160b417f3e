package serverlist

import (
	"strings"
	"testing"
)

func TestUnusualTagsOfAServer(t *testing.T) {
	for _, c := range []struct {
		tags   map[string]string
		listed bool
		reason string // a part of it; empty if the member is not mentioned
	}{
		{map[string]string{"port_http": "80", "down_http": "81"}, true, "announced"},
		{map[string]string{"port_http": "80", "drain_http": "disk"}, true, "announced"},
		{map[string]string{"port_http": "", "down_http": "80"}, false, "announced as down"},
		{map[string]string{"port_http": "x", "down_http": "80", "drain_http": ""}, false, "drained"},
		{map[string]string{"port_http": "80,443"}, false, `port_http="80,443" is invalid`},
		{map[string]string{"port_http": "0"}, false, `port_http="0" is invalid`},
		{map[string]string{"down_http": "none", "drain_http": "disk"}, false, ""},
		{map[string]string{"PORT_http": "80"}, false, ""},
	} {
		l, v := List{Service: "http"}, parseView("a")
		v.Members[1].Tags = c.tags
		result := l.Update(start, v)
		reason := ""
		for _, change := range result.Changes {
			reason += change.Reason
		}
		isListed := len(result.Listed) == 1 && result.Listed[0].Addr.Port() == 80
		if isListed != c.listed || !strings.Contains(reason, c.reason) || (reason == "") != (c.reason == "") {
			t.Errorf("%v: got %v because of %q, want %q", c.tags, result.Listed, reason, c.reason)
		}
	}
}
