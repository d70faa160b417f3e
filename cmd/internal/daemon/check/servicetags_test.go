package check

import (
	"maps"
	"testing"

	"serf/agent/journal"
)

// Other members rely on this: they take a member with both port_NAME and down_NAME for up.
func TestDrainReplacesOnlyATagWithAPort(t *testing.T) {
	type tags = map[string]string
	for port, key := range map[string]string{
		"80": "down_a", "65535": "down_a", "0": "port_a", "65616": "port_a", "80,443": "port_a", "": "port_a",
	} {
		m := New(journal.New(journal.Options{}))
		m.services = map[string]*service{"a": newService(mustParse(t, "a=tcp")[0])}
		got := m.Apply(tags{"port_a": port, "down_a": "1", "drain_a": "disk", "down_reason": "none"})
		if want := (tags{key: port, "drain_a": "disk", "down_reason": "none"}); !maps.Equal(got, want) {
			t.Errorf("port %q: got %v, want %v", port, got, want)
		}
		m.Close()
	}
}
