package servicetag

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// parse reads tags that are given as "KEY=VALUE ...".
func parse(text string) Tags {
	tags := Tags{}
	for tag := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(tag, "=")
		tags[key] = value
	}
	return tags
}

func TestStateOfAService(t *testing.T) {
	for tags, want := range map[string]Service{
		"":                               {},
		"port_x=80 release_x=v2":         {State: Up, Port: 80, Version: "v2"},
		"port_x=0":                       {State: Up},
		"port_x=65535":                   {State: Up, Port: 65535},
		"port_x=80 down_x=81":            {State: Up, Port: 80},
		"port_x=80 drain_x=disk":         {State: Up, Port: 80, HasDrain: true, Reason: "disk"},
		"port_x=80 deploying_x=h":        {State: Up, Port: 80},
		"port_x=":                        {State: Invalid},
		"port_x=65536":                   {State: Invalid},
		"port_x=80,81":                   {State: Invalid},
		"port_x=+80":                     {State: Invalid},
		"port_x=http drain_x=":           {State: Invalid, HasDrain: true},
		"down_x=80":                      {State: Down, Port: 80},
		"down_x=0":                       {State: Down},
		"down_x=80 port_x=":              {State: Down, Port: 80},
		"down_x=80 port_x=http":          {State: Down, Port: 80},
		"down_x=80 drain_x=":             {State: Drained, Port: 80, HasDrain: true},
		"down_x=80 deploying_x=h":        {State: Deploying, Port: 80, InDeploy: true, Handler: "h"},
		"down_x=80 deploying_x=":         {State: Deploying, Port: 80, InDeploy: true},
		"down_x=1 deploying_x= drain_x=": {State: Drained, Port: 1, HasDrain: true, InDeploy: true},
		"down_x=none deploying_x=h":      {},
		"down_x=":                        {},
		"down_x=65536":                   {},
		"drain_x=30":                     {HasDrain: true, Reason: "30"},
		"PORT_x=80 port_X=80 Down_x=80":  {},
	} {
		want.Name = "x"
		got := parse(tags).Service("x")
		if got != want {
			t.Errorf("%s: got %+v, want %+v", tags, got, want)
		}
		isIdle := strings.Contains(tags, "port_x") && strings.Contains(tags, "drain_x")
		if got.HasIdleDrain() != isIdle {
			t.Errorf("%s: got an idle drain: %v", tags, !isIdle)
		}
	}
}

func TestOnlyTagsWithANameAndAPortAreServices(t *testing.T) {
	tags := parse("port_c=1 down_c=1 down_a=2 port_b_2=3 down_reason=none port_forwarding=yes port_=4 down_=5 drain_=x drain_z=6 drain_a=")
	var names []string
	for _, s := range tags.Services() {
		names = append(names, s.Name)
	}
	if want := []string{"a", "b_2", "c"}; !slices.Equal(names, want) {
		t.Errorf("services: got %q, want %q", names, want)
	}
	if got, want := tags.Names(), []string{"a", "b_2", "c", "forwarding", "reason"}; !slices.Equal(got, want) {
		t.Errorf("names: got %q, want %q", got, want)
	}
	if got, want := tags.Drains(), []string{"a", "z"}; !slices.Equal(got, want) {
		t.Errorf("drains: got %q, want %q", got, want)
	}
	if got := tags.Service(""); got != (Service{}) {
		t.Errorf("the empty name: got %+v", got)
	}
}

func TestFiltersSeeANamedServiceAsUp(t *testing.T) {
	for _, c := range []struct {
		tags, want string
		isServer   bool
	}{
		{"port_x=80", "port_x=80", true},
		{"down_x=80 down_y=81", "port_x=80 down_x=80 down_y=81", true},
		{"down_x=yes", "port_x=yes down_x=yes", true},
		{"port_x= down_x=", "port_x= down_x=", false},
		{"port_x= down_x=80", "port_x=80 down_x=80", true},
		{"port_x=80 down_x=yes", "port_x=80 down_x=yes", true},
		{"port_x=80 down_x=81", "port_x=80 down_x=81", true},
	} {
		tags := parse(c.tags)
		got, isServer := tags.AsUp("x"), tags.IsServer("x")
		if !maps.Equal(got, parse(c.want)) || isServer != c.isServer {
			t.Errorf("%s: got %v and %v, want %s and %v", c.tags, got, isServer, c.want, c.isServer)
		}
		if !maps.Equal(tags, parse(c.tags)) {
			t.Errorf("%s: the tags have changed to %v", c.tags, tags)
		}
	}
}
