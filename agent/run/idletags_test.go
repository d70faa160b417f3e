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

// A release passes over a server in maintenance that rejects it. Any other one stops the release
// before its start.
func TestDrainWithoutEffectIsNotMaintenanceInARelease(t *testing.T) {
	for _, port := range []string{"80", "0", "", "+80", "80,443"} {
		m := Member{Status: "alive", Tags: map[string]string{"port_http": port, "drain_http": "disk"}}
		if m.asServer("http").Maintenance {
			t.Errorf("port_http=%s: the server is in maintenance", port)
		}
	}
}
