package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// An agent closes the connection after a request that is too large, so the command must not send
// one: it would have to say that the change may be in effect.
func TestChangeOfAnySizeHasAKnownOutcome(t *testing.T) {
	addr := fakeAgent(t, rpc.ServerConfig{Values: fakeValues(func(context.Context) (rpc.ValueResult, error) {
		return rpc.ValueResult{Confirmed: true}, nil
	})})
	longest := strings.Repeat("x", valuetable.TextBytesMax)
	for _, c := range []struct {
		flag             string
		names, nameBytes int
		text             string
		status           int
	}{
		// The backup of a table that a merge has overfilled reaches the agent.
		{"import", 1024, valuetable.NameBytesMax, longest, 0},
		{"import", 1025, 6, "1", 1},
		{"import", 2560, 6, longest, 1},
		{"import", 20_000, 6, "1", 1},
		{"set", 2560, 6, longest, 1},
		{"delete", 1025, 6, "", 1},
		{"undo", 1025, 6, "", 1},
	} {
		args, backup := []string{"values"}, map[string]rpc.Value{}
		for i := range c.names {
			switch name := fmt.Sprintf("%0*d", c.nameBytes, i); c.flag {
			case "import":
				backup[name] = rpc.Value{Value: c.text}
			case "set":
				args = append(args, "-set="+name+"="+c.text)
			default:
				args = append(args, "-"+c.flag+"="+name)
			}
		}
		if c.flag == "import" {
			content, err := json.Marshal(map[string]any{"values": backup})
			testutil.Require(t, err)
			path := filepath.Join(t.TempDir(), "values.json")
			testutil.WriteFile(t, path, string(content))
			args = append(args, "-import="+path)
		}
		stdout, _, status := runOn(addr, false, args...)
		cause := fmt.Sprintf("has %d names, but a cluster can have at most 256 values", c.names)
		if status != c.status || strings.Contains(stdout, cause) != (c.status != 0) {
			t.Errorf("-%s with %d names: got status %d with %.200q, want %d",
				c.flag, c.names, status, stdout, c.status)
		}
	}
}
