package daemon

import (
	"strings"
	"testing"

	"serf/agent/doctor"
	"serf/cmd/internal/run/wire"
)

func TestFindingsAboutReleases(t *testing.T) {
	type status = wire.ReleaseStatus
	for _, tt := range []struct {
		status status
		result doctor.Result
		text   string
	}{
		{status{}, doctor.OK, "does not know of any committed release"},
		{status{Version: "v1", Wanted: "v1", Error: "v2: exit status 1"}, doctor.OK, "the wanted version v1 is installed"},
		{status{Version: "v2", Wanted: "v1"}, doctor.OK, "v2 is installed but not committed"},
		{status{Version: "unfinished", Wanted: "v1", Behind: true, State: "installing"}, doctor.OK, "in progress"},
		{status{Version: "v1", Wanted: "v2", Behind: true, State: "maintenance"}, doctor.OK, "will install v2 after"},
		{status{Version: "v1", Wanted: "v2", Behind: true, Error: "no turn"}, doctor.Warn, "latest release: no turn"},
		{status{Version: "unfinished", State: "held"}, doctor.Warn, "stays drained"},
		{status{Version: "unfinished"}, doctor.Warn, "no release to revert to"},
		{status{Version: "v1", Wanted: "v1", RecordError: "expired"}, doctor.Warn, "cannot catch up or revert: expired"},
		{status{FileError: "disk\x1bfull"}, doctor.Warn, `disk\x1bfull`},
	} {
		got := releaseChecks([]status{tt.status})[0]
		if got.Result != tt.result || !strings.Contains(got.Text, tt.text) || (got.Remedy == "") != (tt.result == doctor.OK) {
			t.Errorf("%+v: got %+v, want %v with %q", tt.status, got, tt.result, tt.text)
		}
	}
}
