package daemon

import (
	"io"
	"slices"
	"strings"
	"testing"

	"serf/agent/doctor"
	"serf/sim/testutil"
)

func TestDoctorUsesNoAddressOutsideTheNetwork(t *testing.T) {
	// The network is reserved for documentation, so no host has an address in it.
	path := t.TempDir() + "/agent.json"
	testutil.WriteFile(t, path, `{"node_name": "localhost", "bind": "0.0.0.0:0", "rpc_addr": "127.0.0.1:0",
		"advertise": "198.51.100.128/25", "retry_join": ["127.0.0.2:1"]}`)
	command := Command{
		ConfigPaths: []string{path}, Stdout: io.Discard, Stderr: io.Discard,
		Flag:   func(string) (any, bool) { return nil, false },
		Getenv: func(string) string { return "" },
	}
	checks, err := command.Doctor(false).Start(t.Context(), doctor.Options{})
	testutil.Require(t, err)
	var got []string
	for c := range checks {
		if slices.Contains([]string{"address", "bridge", "interface-mtu", "name", "seeds"}, c.ID) {
			got = append(got, string(c.Result)+" "+c.ID)
		}
		if c.ID == "name" && !strings.Contains(c.Remedy, "-node=NAME") {
			t.Errorf("got the remedy %q, want a name that is not made from an address", c.Remedy)
		}
	}
	testutil.WantList(t, "findings", got, "fail address", "skip seeds", "warn name")
}
