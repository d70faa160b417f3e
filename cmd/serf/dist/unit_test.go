package dist

import (
	"bytes"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"serf/cmd/internal/daemon/config"
)

// A crashed agent needs this time and that of its start until it responds again.
func TestUnitRestartsTheAgentWithinItsGracePeriod(t *testing.T) {
	unit, err := os.ReadFile("serf.service")
	if err != nil {
		t.Fatal(err)
	}
	setting := regexp.MustCompile(`(?m)^RestartSec=(\d+)$`).FindSubmatch(unit)
	if setting == nil {
		t.Fatal("serf.service has no RestartSec in seconds")
	}
	seconds, _ := strconv.Atoi(string(setting[1])) // only digits
	if grace := config.Default().RestartGrace; 2*time.Duration(seconds)*time.Second > grace {
		t.Errorf("RestartSec=%d leaves less than half of restart_grace, %v, to start the agent", seconds, grace)
	}
}

// Scripts share the control group of the agent, and systemd's default is to stop all of it.
func TestUnitSurvivesScriptKilledForLackOfMemory(t *testing.T) {
	unit, err := os.ReadFile("serf.service")
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^OOMPolicy=continue$`).Match(unit) {
		t.Error("serf.service lacks OOMPolicy=continue")
	}
}

// The directory of serf comes last, so that handlers find the same programs as without the setting.
func TestLaunchdFileAddsSerfToTheDefaultPath(t *testing.T) {
	plist, err := os.ReadFile("serf.plist")
	if err != nil {
		t.Fatal(err)
	}
	const path = "<key>PATH</key><string>/usr/bin:/bin:/usr/sbin:/sbin:/usr/local/bin</string>"
	variables := regexp.MustCompile(`(?s)<key>EnvironmentVariables</key>\s*<dict>.*?</dict>`).Find(plist)
	if !bytes.Contains(variables, []byte(path)) {
		t.Errorf("the variables in serf.plist lack %s:\n%s", path, variables)
	}
}
