package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/advice"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
)

// This file collects the facts of a release for package advice.

// releaseFacts returns the facts of a release, except its overview. before has the servers at its
// start.
func releaseFacts(c *cli.Context, call *releaseCall, before serverList, results []runcmd.Result) advice.Release {
	r := call.request
	facts := advice.Release{
		Call: callOf(c), Service: r.Service, Version: string(r.Payload), Canaries: r.Canaries, Batch: r.Batch, MinUp: r.MinUp, DryRun: r.DryRun,
		WaitHealthy: r.WaitHealthy, WasUp: make(map[string]bool), Had: make(map[string]string), Drains: make(map[string]string),
		Available: before.available(r.Service), Summary: call.summary, Results: results,
	}
	for name, m := range before {
		service := servicetag.Tags(m.Tags).Service(r.Service)
		if m.Status == "alive" && isInMaintenance(m, r.Service) {
			facts.Drains[name] = service.Reason
		}
		if m.Status == "left" || isInMaintenance(m, r.Service) {
			continue
		}
		facts.WasUp[name] = m.Status == "alive" && service.IsUp()
		if m.Status == "alive" && (service.IsUp() || service.IsOutage()) {
			facts.Had[name] = service.Version
		}
	}
	// A value that is not a file may be the key itself.
	if _, err := os.Stat(facts.Identity); err == nil || strings.HasPrefix(facts.Identity, "~/") {
		facts.Flags = []advice.Flag{{Name: "identity", Value: facts.Identity}}
	}
	if r.StopScripts {
		return facts // its -timeout is not one for installs
	}
	// A long -healthy-for is for a version that has yet to prove itself, and would delay a
	// rollback.
	for _, name := range []string{"batch", "min-up", "drain", "wait-healthy", "timeout"} {
		if c.IsSet(name) {
			facts.Flags = append(facts.Flags, advice.Flag{Name: name, Value: fmt.Sprint(c.Value(name))})
		}
	}
	return facts
}

// absentBalancers returns the value for advice.Release.AbsentBalancers.
func absentBalancers(members []rpc.Member, service string) (names []string) {
	for _, m := range members {
		if (m.Status == "failed" || m.Status == "left") && servicetag.Tags(m.Tags).ListFile(service) != "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// endingTimeout is how long a silent server delays the end of the command. A CI system kills a
// cancelled job a few seconds after its signal.
const endingTimeout = 2 * time.Second

// lastOverview returns what the servers report in time, also if ctx has ended.
func (p *program) lastOverview(ctx context.Context, r releasecmd.Release) releasecmd.Overview {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(p.rpcTimeout, p.shortWaits, endingTimeout))
	defer cancel()
	overview, _ := r.Overview(ctx) // after an error, it has the servers that have replied
	return overview
}

// rejectGuessedCommand returns an error if a user has typed one of advice.Guesses as the version,
// and no "--". A script may release any version, such as the moving tag "previous" of an image.
func (p *program) rejectGuessedCommand(c *cli.Context, r releasecmd.Release) error {
	word := string(r.Payload)
	if !slices.Contains(advice.Guesses, word) || !p.isTyped() || slices.Contains(p.args, "--") {
		return nil
	}
	p.say(p.hint, releaseFacts(c, &releaseCall{request: r}, nil, nil).GuessHints()...)
	return failure("Nothing was started: %q is not a subcommand.", word)
}

// isTyped reports whether both standard input and standard error are a terminal.
func (p *program) isTyped() bool {
	in, isFile := p.stdin.(*os.File)
	return p.terminal || (isFile && isTerminal(in) && !isNull(in) && p.isWatched())
}
