package httpapi

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
)

// unusualTags has the services both (up), stale (down) and zero (up), and tags of the user.
var unusualTags = []string{
	"port_both", "80", "down_both", "81", "port_stale", "x", "down_stale", "82", "port_zero", "0",
	"down_reason", "none", "port_forwarding", "yes", "down_big", "65536", "port_big2", "65536",
	"port_", "83", "down_", "84", "drain_timeout", "30", "PORT_upper", "85",
}

func TestOnlyServicesHaveATimeOfTheirOutage(t *testing.T) {
	before := &entry{member: newMember("web1", eventbus.StatusAlive)}
	times := downSince(before, newMember("web1", eventbus.StatusAlive, unusualTags...), time.Now())
	if got := slices.Sorted(maps.Keys(times)); !slices.Equal(got, []string{"stale"}) {
		t.Errorf("got times for %q", got)
	}
}

func TestOnlyServicesHaveAMetric(t *testing.T) {
	_, text := request(t, "GET", serve(t, newFake(newMember("web1", eventbus.StatusAlive, unusualTags...)))+"/metrics", "")
	var got []string
	for line := range strings.Lines(text) {
		if labels, ok := strings.CutPrefix(line, `serf_service_info{service="`); ok {
			name, _, _ := strings.Cut(labels, `"`)
			got = append(got, name)
		}
	}
	if want := []string{"both", "stale", "zero"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyServicesWithAPortAreTargets(t *testing.T) {
	url := serve(t, newFake(newMember("web1", eventbus.StatusAlive, unusualTags...)))
	for service, want := range map[string]string{
		"both": `:80"]`, "stale": `:82"]`, "zero": "[]", "reason": "[]", "forwarding": "[]", "big": "[]", "upper": "[]",
	} {
		if _, text := request(t, "GET", url+"/v1/targets?service="+service, ""); !strings.Contains(text, want) {
			t.Errorf("%s: got %s, want %s", service, text, want)
		}
	}
}
