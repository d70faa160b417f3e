package wire_test

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestMemberThatIsUpAcceptsAFilterOnItsPortInSpiteOfADownTag(t *testing.T) {
	m := wire.Manifest{Tags: wire.WithService(map[string]string{"port_http": "80"}, "http")}
	for _, down := range []string{"yes", "81"} {
		if !m.Selects(map[string]string{"port_http": "80", "down_http": down}) {
			t.Errorf("down_http=%s: the member rejects the run", down)
		}
	}
}

// A release passes over a server in maintenance that rejects it. Any other one stops the release
// before its start.
func TestDrainWithoutEffectIsNotMaintenanceInARelease(t *testing.T) {
	for _, port := range []string{"80", "0", "", "+80", "80,443"} {
		m := wire.Member{Status: "alive", Tags: map[string]string{"port_http": port, "drain_http": "disk"}}
		if wire.AsServer(m, "http").Maintenance {
			t.Errorf("port_http=%s: the server is in maintenance", port)
		}
	}
}

func TestFilterMatchesWholeValue(t *testing.T) {
	for _, expr := range []string{"web", "web|db", "w|web", "web.*?", "", "^web$", "(?i)WEB", "eb", "web|"} {
		matches, err := wire.CompileFilter(expr)
		for _, value := range []string{"web", "webdb", "db", "mydb", "", "web\n"} {
			if want := regexp.MustCompile("^(?:" + expr + ")$").MatchString(value); err != nil || matches(value) != want {
				t.Errorf("%q on %q: want %v; error %v", expr, value, want, err)
			}
		}
	}
}

func TestFiltersSelectByAnnouncedTags(t *testing.T) {
	costly := strings.Repeat("(a?){1000}", 3)
	many := make(map[string]string)
	for i := range 20 {
		many[fmt.Sprint(i)] = costly
	}
	for _, tt := range []struct {
		service string
		filters map[string]string
		tags    string
		want    bool
	}{
		{"", map[string]string{"a": "("}, "a=(", false},
		{"", map[string]string{"a": costly}, "", true},
		{"", many, "", false},
		{"", runtest.TagsOf("port_http"), "down_http", false},
		{"", runtest.TagsOf("port_"), "down_", false},
		{"http", runtest.TagsOf("port_http"), "down_http", true},
		{"http", runtest.TagsOf("port_http"), "port_http", true},
		{"http", nil, "port_db", false},
	} {
		m, tags := wire.Manifest{Tags: wire.WithService(tt.filters, tt.service)}, runtest.TagsOf(tt.tags)
		if m.Selects(tags) != tt.want || !maps.Equal(tags, runtest.TagsOf(tt.tags)) {
			t.Errorf("%.80s: the tags are %v afterwards", fmt.Sprintf("%+v", tt), tags)
		}
	}
}

// During an upgrade, all members must apply the same rule to the same signed filters.
func TestRunForANamedServiceAcceptsAnyValue(t *testing.T) {
	m := wire.Manifest{Tags: wire.WithService(map[string]string{"port_job": ".+"}, "job")}
	for tags, want := range map[string]bool{
		"port_job=yes": true, "down_job=yes": true, "port_job= down_job=1": true, "port_job=": false, "drain_job=disk": false,
	} {
		if got := m.Selects(testutil.Tags(tags)); got != want {
			t.Errorf("%s: got %v", tags, got)
		}
	}
}

func TestUnusualTagsOfAServerInARelease(t *testing.T) {
	for tags, want := range map[string]release.Member{
		"port_http=80 down_http=80":   {Presence: release.Alive, Up: true},
		"port_http=80 drain_http=x":   {Presence: release.Alive, Up: true},
		"down_http=80 drain_http=":    {Presence: release.Alive, Maintenance: true},
		"port_http= down_http=80":     {Presence: release.Alive},
		"port_http=80,443":            {Presence: release.Alive},
		"port_http=http drain_http=x": {Presence: release.Alive},
		"down_http=none":              {Presence: release.Alive},
		"down_reason=none":            {},
		"PORT_http=80":                {},
	} {
		if got := wire.AsServer(wire.Member{Status: "alive", Tags: testutil.Tags(tags)}, "http"); got != want {
			t.Errorf("%s: got %+v, want %+v", tags, got, want)
		}
	}
}
