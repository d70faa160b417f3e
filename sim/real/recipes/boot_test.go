//go:build real

package recipes

import (
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestBootScriptWaitsForTheJoin(t *testing.T) {
	t.Parallel()
	wait := testutil.ManualExample(t, "../../../docs/joining.md", "timeout 60 ") + "echo $?\n"
	briefly := strings.Replace(wait, "60", "2", 1)
	reader := newTerminal(t)
	start := func(node, addr string, args ...string) {
		args = append(args, "-bind="+addr+":7946", "-rpc-addr="+addr+":7373")
		reader.host.NewAgent(process.Ours, node, args...).MustStart(t)
	}
	testutil.Want(t, "status without an agent", reader.paste(briefly), "124\n")

	start("a", "127.0.0.1", "-retry-join=127.0.0.1", "-retry-join=127.0.0.2")
	testutil.Want(t, "status on the first host", reader.paste(briefly), "124\n")

	start("b", "127.0.0.2", "-retry-join=127.0.0.1")
	testutil.Want(t, "status and members after a second host has started",
		reader.paste(wait+"serf members -columns=name\n"), "0\na\nb\n")

	start("c", "127.0.0.3", "-retry-join=127.0.0.3")
	testutil.Want(t, "status on a host that expects no others",
		reader.paste("export SERF_RPC_ADDR=127.0.0.3:7373\n"+wait), "0\n")
}
