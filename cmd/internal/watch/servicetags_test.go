package watch

import (
	"slices"
	"testing"
)

func TestOnlyTagsWithAPortAreOutages(t *testing.T) {
	for tags, want := range map[string]string{
		"down_reason=none,down_a=,down_b=65536,down_=80,DOWN_c=80": "",
		"drain_timeout=30,deploying_by=bob":                        "",
		"port_a=80,down_a=80":                                      "",
		"port_a=eighty,down_a=80":                                  "a is down",
		"down_a=0":                                                 "a is down",
		"down_a=80,drain_a=,deploying_a=h,down_b=81,deploying_b=h": "a drained, b deploying",
	} {
		if got := outageText(newMember("web1", "alive", tags)); got != want {
			t.Errorf("%s: got %q, want %q", tags, got, want)
		}
	}
}

func TestServiceComesBackOnlyWithAPort(t *testing.T) {
	for after, want := range map[string][]string{"port_a=80": {"a came back"}, "port_a=eighty": nil} {
		change := transition{newMember("web1", "alive", "down_a=80"), newMember("web1", "alive", after)}
		if got, _, _ := change.serviceChanges(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", after, got, want)
		}
	}
}
