package run

import "testing"

// This file tests that tags which take no server out also keep none from a deploy.

func TestMemberThatIsUpAcceptsAFilterOnItsPortInSpiteOfADownTag(t *testing.T) {
	m := manifest{Tags: withService(map[string]string{"port_http": "80"}, "http")}
	for _, down := range []string{"yes", "81"} {
		if !m.selects(map[string]string{"port_http": "80", "down_http": down}) {
			t.Errorf("down_http=%s: the member rejects the run", down)
		}
	}
}
