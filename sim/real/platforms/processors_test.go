//go:build real && long

package platforms

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// processor is the program for one GOARCH, and the command that runs it on this host.
type processor struct {
	goarch, path string
	emulator     []string
}

// try runs a command of this processor's program against an agent.
func (p processor) try(a *process.Agent, command string, args ...string) (string, error) {
	words := slices.Concat(p.emulator, []string{p.path, command, "-rpc-addr=" + a.RPC}, args)
	r, err := process.Run(exec.Command(words[0], words[1:]...))
	if err != nil || r.Status != 0 {
		return "", fmt.Errorf("%q: %v, exit status %d\n%s\n%s", words, err, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout, nil
}

func (p processor) run(t *testing.T, a *process.Agent, command string, args ...string) string {
	t.Helper()
	output, err := p.try(a, command, args...)
	testutil.Require(t, err)
	return output
}

// mixedCluster has one agent for each processor, which at first is named after that processor.
type mixedCluster struct {
	*process.Cluster
	processors []processor
	key        string // the only encryption key
}

func startMixedCluster(t *testing.T) *mixedCluster {
	testutil.NeedPrograms(t, "qemu-arm", "qemu-aarch64", "qemu-mips")
	t.Setenv("GOMIPS", "softfloat") // as in most routers
	c := &mixedCluster{Cluster: process.NewCluster(t), key: newKey(t), processors: []processor{
		{goarch: "amd64"},
		{goarch: "arm", emulator: []string{"qemu-arm", "-cpu", "arm1176"}}, // ARMv6
		{goarch: "arm64", emulator: []string{"qemu-aarch64"}},
		{goarch: "mips", emulator: []string{"qemu-mips"}}, // 32 bits, big-endian
	}}
	for i := range c.processors {
		p, dir := &c.processors[i], t.TempDir()
		p.path = build(t, "linux_"+p.goarch)
		testutil.WriteFile(t, dir+"/keyring", `["`+c.key+`"]`)
		a := c.Add(p.path, "-node="+p.goarch, "-tag=name="+p.goarch, "-keyring-file="+dir+"/keyring",
			"-snapshot="+dir+"/snapshot", "-event-handler=query:hello=echo from $SERF_SELF_NAME.")
		a.Wrapper = p.emulator
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	return c
}

func newKey(t *testing.T) string {
	return strings.TrimSpace(run(t, exec.Command(process.Ours, "keygen")))
}

// Processors differ in byte order, word size and alignment. A fault can be in the client, in its
// agent or in another member, so each program is the client of each agent.
func TestProcessorsFormOneCluster(t *testing.T) {
	c := startMixedCluster(t)
	for _, client := range c.processors {
		for i, a := range c.Agents {
			other := c.Agents[(i+1)%len(c.Agents)].Node
			t.Run(client.goarch+"_client/"+a.Node+"_agent", func(t *testing.T) {
				t.Run("info", func(t *testing.T) {
					wants(t, client.run(t, a, "info"), "arch = "+a.Node+"\n", "encrypted = true\n")
				})
				t.Run("event", func(t *testing.T) { c.sendEvent(t, client, a) })
				t.Run("query", func(t *testing.T) { queryByTag(t, client, a, other) })
				t.Run("run", func(t *testing.T) {
					wants(t, client.run(t, a, "run", "-tag=name="+other, "hello"), "from "+other+".", "\n1 ok in ")
				})
				t.Run("tags", func(t *testing.T) { c.setTag(t, client, a) })
				t.Run("keys", func(t *testing.T) { c.rotateKey(t, client, a) })
			})
		}
	}
	// Each agent reads the snapshot and the keyring file that another processor has written.
	for i, a := range c.Agents {
		p := c.processors[(i+1)%len(c.processors)]
		a.Kill()
		a.Path, a.Wrapper = p.path, p.emulator
		a.MustStart(t)
		a.AwaitLog(t, "Re-joined to previously known node")
		c.AwaitAgreement()
		wants(t, p.run(t, a, "info"), "arch = "+p.goarch+"\n")
		c.sendEvent(t, p, a)
	}
}

func (c *mixedCluster) sendEvent(t *testing.T, client processor, a *process.Agent) {
	name := fmt.Sprintf("%s-%d", client.goarch, a.PID())
	client.run(t, a, "event", name)
	for _, receiver := range c.Agents {
		receiver.AwaitLog(t, "user-event: "+name+"\n")
	}
}

// queryByTag retries until the selected member responds in time. No other member may ever respond.
func queryByTag(t *testing.T, client processor, a *process.Agent, selected string) {
	testutil.Eventually(t, selected+" responds", func() bool {
		var result struct {
			Acks      []string
			Responses map[string]string
		}
		// A query's expression can match a part of the value, so arm would also select arm64.
		output := client.run(t, a, "query", "-format=json", "-timeout=2s", "-tag=name=^"+selected+"$", "hello")
		testutil.Require(t, json.Unmarshal([]byte(output), &result))
		for _, member := range slices.AppendSeq(result.Acks, maps.Keys(result.Responses)) {
			if member != selected {
				t.Fatalf("a query for %s ran on %s:\n%s", selected, member, output)
			}
		}
		return strings.TrimSpace(result.Responses[selected]) == "from "+selected+"."
	})
}

func (c *mixedCluster) setTag(t *testing.T, client processor, a *process.Agent) {
	tag := "set=" + client.goarch + "-" + a.Node
	client.run(t, a, "tags", "-set="+tag)
	for _, viewer := range c.Agents {
		process.Eventually(t, viewer.Node+" lists only "+a.Node+" with the tag", func() error {
			list := client.run(t, viewer, "members", "-tag="+tag)
			if strings.Count(list, "\n") != 1 || !strings.HasPrefix(list, a.Node+" ") || !strings.Contains(list, tag) {
				return fmt.Errorf("got %q", list)
			}
			return nil
		})
	}
}

// rotateKey retries each step, because an emulated member can miss the timeout on a busy host.
func (c *mixedCluster) rotateKey(t *testing.T, client processor, a *process.Agent) {
	key, list := newKey(t), ""
	for _, step := range []string{"-install=" + key, "-use=" + key, "-remove=" + c.key, "-list"} {
		process.Eventually(t, "serf keys "+step, func() (err error) {
			list, err = client.try(a, "keys", step)
			return err
		})
	}
	if !strings.Contains(list, key) || !strings.Contains(list, "[4/4]") || strings.Contains(list, c.key) {
		t.Errorf("got %s\nwant only the key %s, on all members", list, key)
	}
	c.key = key
}
