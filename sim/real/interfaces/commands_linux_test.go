package interfaces

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"serf/sim/real/process"
)

// followTime is how long the commands run that do not exit.
const followTime = time.Second

func commandCalls() []call {
	command := func(line string, traits trait) call {
		return call{line, traits, func(c *client) error { return c.execute(line) }}
	}
	follow := func(line string, traits trait) call {
		return call{fmt.Sprint(line, " for ", followTime), traits, func(c *client) error { return c.follow(line) }}
	}
	return []call{
		command("serf version", shared),
		command("serf keygen", shared),
		command("serf completion bash", 0),
		command("serf man .", 0),
		command("serf members", shared),
		command("serf members -format=json", shared),
		command("serf members -name=real", shared),
		command("serf info", shared),
		command("serf rtt {probed}", shared),
		command("serf rtt -all", 0),
		follow("serf monitor", shared),
		follow("serf watch", 0),
		command("serf render -template=template -check=http=none", 0),
		command("serf doctor -quick", 0),
		command("serf prune -dry-run ./list-hosts", 0),
		command("serf run -node=real uptime", 0),
		command("serf release -service=api -list", 0),
		command("serf values -set mode={count}", 0),
		command("serf values", 0),
		command("serf values -history", 0),
		command("serf values -strict -get mode", 0),
		command("serf tags -list", 0),
		command("serf tags -set command={count}", shared),
		command("serf join {seed}", shared),
		command("serf force-leave mock-0001", shared|changesList),
		command(fmt.Sprintf("serf query -timeout=%v uptime", queryTimeout), shared),
		command("serf reachability", shared|asksAll),
		command("serf keys -list", shared|asksAll),
		command("serf keys -install={other}", shared|asksAll),
		command("serf keys -use={primary}", shared|asksAll),
		command("serf keys -remove={other}", shared|asksAll),
		command("serf event deploy v1", shared),
		command("serf leave", shared|stopsAgent),
		{"serf agent until it has joined", shared, func(c *client) error {
			c.startAgent(c.t).Kill()
			return nil
		}},
	}
}

// command returns the command for a line. Its standard output is discarded.
func (c *client) command(ctx context.Context, line string, stderr *process.Output) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.path, strings.Fields(c.expand(line))[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = c.dir, append(os.Environ(), "SERF_RPC_ADDR="+c.target.RPC), stderr
	return cmd
}

func (c *client) execute(line string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), process.Timeout)
	defer cancel()
	var stderr process.Output
	cmd := c.command(ctx, line, &stderr)
	err := cmd.Run()
	// Doctor also judges the host, and prints its findings to the standard output.
	hasFindings := cmd.Args[1] == "doctor" && cmd.ProcessState.ExitCode() == 1 && stderr.String() == ""
	if err != nil && !hasFindings {
		return fmt.Errorf("%w\n%s", err, &stderr)
	}
	return nil
}

func (c *client) follow(line string) error {
	var stderr process.Output
	p, err := process.Start(c.command(c.t.Context(), line, &stderr))
	if err != nil {
		return err
	}
	defer p.Kill()
	if _, err := p.Wait(followTime); !errors.Is(err, process.ErrRunning) {
		return fmt.Errorf("the command has exited (%s)\n%s", p.State(), &stderr)
	}
	return nil
}
