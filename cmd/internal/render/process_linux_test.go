package render

import (
	"testing"

	"serf/sim/testutil"
)

func TestMasterIsLoadingFromItsSignalOn(t *testing.T) {
	const usr2 = "800"
	for name, tt := range map[string]struct {
		status processStatus
		want   bool
	}{
		"idle":                    {processStatus{"State": "S", "SigCgt": usr2}, false},
		"the signal is pending":   {processStatus{"State": "S", "SigCgt": usr2, "ShdPnd": usr2}, true},
		"it has taken the signal": {processStatus{"State": "R", "SigCgt": usr2}, true},
		"it reads the files":      {processStatus{"State": "S", "SigBlk": usr2}, true},
		"stopped":                 {processStatus{"State": "T", "SigCgt": usr2, "ShdPnd": usr2}, false},
		"exited":                  {processStatus{"State": "Z", "SigBlk": usr2}, false},
		"busy, and has no master": {processStatus{"State": "R", "SigIgn": usr2}, false},
	} {
		tt.status["Name"] = "haproxy"
		testutil.Want(t, name, tt.status.isLoading(), tt.want)
	}
}
