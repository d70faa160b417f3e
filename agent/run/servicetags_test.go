package run

import (
	"slices"
	"strings"
	"testing"

	"serf/agent/internal/release"
)

// parseServiceTags reads tags that are given as "KEY=VALUE ...".
func parseServiceTags(text string) map[string]string {
	tags := make(map[string]string)
	for tag := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(tag, "=")
		tags[key] = value
	}
	return tags
}

func TestOnlyAServiceThatIsDownMovesAMemberForward(t *testing.T) {
	r := &runner{Command: Command{Members: map[string]string{}}, caller: new(caller)}
	list := make(map[string]Member)
	for name, tags := range map[string]string{
		"a": "port_http=80", "b": "port_http=80 down_reason=none", "c": "port_http=80 down_http=80", "d": "down_http=80",
	} {
		r.Members[name], list[name] = "alive", Member{Tags: parseServiceTags(tags)}
	}
	r.orderTargets("", list)
	var got []string
	for _, target := range r.targets {
		got = append(got, target.name)
	}
	if want := []string{"d", "a", "b", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRepairIsAwaitedInSpiteOfTagsOfTheUser(t *testing.T) {
	for _, tags := range []string{"port_forwarding=yes down_http=80", "port_=1 down_http=80"} {
		if awaited, excused := chooseAwaited(parseServiceTags(tags), nil); awaited != nil || excused != "" {
			t.Errorf("%s: awaits only %q, and excuses %q", tags, awaited, excused)
		}
	}
}

func TestTagWithoutANameDoesNotHideAnOutage(t *testing.T) {
	awaited, excused := chooseAwaited(parseServiceTags("down_=1 down_a=none down_api=81 port_http=80"), nil)
	if !slices.Equal(awaited, []string{"http"}) || excused != "api" {
		t.Errorf("awaits %q, and excuses %q", awaited, excused)
	}
}

func TestTagsOfTheUserAreNotFurtherServices(t *testing.T) {
	for tags, want := range map[string]bool{
		"port_http=80 down_reason=none port_forwarding=yes": true,
		"down_http=80":             true,
		"port_http=80 down_api=81": false,
		"port_api=81":              false,
	} {
		if got := offersOnly(parseServiceTags(tags), "http"); got != want {
			t.Errorf("%s: got %v", tags, got)
		}
	}
}

// Members of earlier versions apply the same rule to the same signed filters.
func TestRunForANamedServiceAcceptsAnyValue(t *testing.T) {
	m := manifest{Tags: withService(map[string]string{"port_job": ".+"}, "job")}
	for tags, want := range map[string]bool{
		"port_job=yes": true, "down_job=yes": true, "port_job= down_job=1": true, "port_job=": false, "drain_job=disk": false,
	} {
		if got := m.selects(parseServiceTags(tags)); got != want {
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
		if got := (Member{Status: "alive", Tags: parseServiceTags(tags)}).asServer("http"); got != want {
			t.Errorf("%s: got %+v, want %+v", tags, got, want)
		}
	}
}
