//go:build real && linux

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// hostState is a situation in which a deploy can find the hosts of a site.
type hostState struct {
	tags, checks []string
	hasTerminal  bool
	scriptPrefix string
	before       func(context.Context, *host) error // runs for each host before the deploy
	deploy       func(context.Context, *host) error // is what the script does
	// hopeless names the runFlags with which no program is meant to succeed.
	hopeless []string
}

var webTags, webChecks = []string{"port_http=80"}, []string{"http"}

var hostStates = map[string]hostState{
	"plain":        {tags: webTags, checks: webChecks},
	"no check":     {tags: webTags, hopeless: []string{"drain", "healthy", "service"}},
	"paused check": {checks: webChecks, deploy: announceService, hopeless: []string{"service"}},
	"other service down": {
		tags: []string{"port_http=80", "port_api=81"}, checks: []string{"http", "api"}, hopeless: []string{"healthy"},
	},
	"maintenance":        {tags: []string{"port_http=80", "drain_http=disk"}, checks: webChecks},
	"slow start":         {tags: webTags, checks: webChecks, deploy: startSlowly},
	"one failed attempt": {tags: webTags, checks: webChecks, deploy: failOnceOnFirstHost},
	"monitoring job":     {tags: webTags, checks: webChecks, before: monitorRegularly, deploy: restartWhileMonitored},
	"terminal":           {tags: webTags, checks: webChecks, hasTerminal: true, scriptPrefix: "read answer 2>/dev/null </dev/tty; "},
}

var runFlags = map[string]string{
	"none":    "-all",
	"dry":     "-all -dry-run -format=json",
	"batch":   "-all -batch=1 -format=json",
	"drain":   "-tag=role=web -batch=1 -drain=1s",
	"healthy": "-all -batch=1 -wait-healthy=30s -healthy-for=1s -format=json",
	"service": "-service=http -batch=1 -drain=1s -wait-healthy=30s -healthy-for=1s",
}

// announceService is the first deploy to a host, whose check is paused until then.
func announceService(ctx context.Context, h *host) error {
	return h.serf(ctx, "tags", "-set=port_http=80")
}

func startSlowly(_ context.Context, h *host) error {
	h.failures.Store(3)
	return nil
}

// failOnceOnFirstHost lets one attempt fail there during the script of the second host. That is too
// little to take the service down.
func failOnceOnFirstHost(ctx context.Context, h *host) error {
	first := h.site.first.Load()
	if first == h {
		return nil
	}
	first.failures.Store(1)
	return first.awaitCheckResult(ctx)
}

func monitor(ctx context.Context, h *host) error {
	return h.serf(ctx, "run", "-node="+h.Node, "health")
}

func monitorRegularly(ctx context.Context, h *host) error {
	return errors.Join(monitor(ctx, h), monitor(ctx, h), monitor(ctx, h))
}

// restartWhileMonitored lets the check fail until the monitoring job has run once more.
func restartWhileMonitored(ctx context.Context, h *host) error {
	h.failures.Store(math.MaxInt32)
	defer h.failures.Store(0)
	return errors.Join(h.awaitCheckResult(ctx), monitor(ctx, h))
}

func TestRunsKeepWorking(t *testing.T) {
	t.Parallel()
	for stateName, state := range hostStates {
		for flagsName, flags := range runFlags {
			if slices.Contains(state.hopeless, flagsName) {
				continue
			}
			t.Run(stateName+"/"+flagsName, func(t *testing.T) {
				t.Parallel()
				compareRepeatedly(t, func() (old, now result, err error) {
					awaitOld, awaitNow := startDeploy(t, released, state, flags), startDeploy(t, process.Ours, state, flags)
					old, now = awaitOld(), awaitNow()
					return old, now, compareRuns(t, old, now)
				})
			})
		}
	}
}

func compareRuns(t *testing.T, old, now result) error {
	switch {
	case old.Status == 0:
		return differenceOf(old.entries, now.entries).check(t)
	case now.Status != 0:
		// Otherwise a mistake in the site would let every comparison pass.
		return errors.New("neither program succeeds")
	}
	t.Logf("only the working tree succeeds; %s: %v", *releaseCommit, old)
	return nil
}

// startDeploy starts a deploy on a new site. await returns its result, and stops the site.
func startDeploy(t *testing.T, program string, state hostState, flags string) (await func() result) {
	s := startSite(t, program, state)
	if state.before != nil {
		for _, h := range s.hosts {
			testutil.Require(t, state.before(t.Context(), h))
		}
	}
	cmd := s.hosts[0].Command(t.Context(), "run", strings.Fields(flags+" -timeout=30s deploy v2")...)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	command, err := process.Start(cmd)
	testutil.Require(t, err)
	return func() (r result) {
		defer s.cluster.Stop()
		status, err := command.Wait(3 * process.Timeout)
		testutil.Require(t, err)
		r.Result = process.Result{Stdout: stdout.String(), Stderr: stderr.String(), Status: status}
		r.entries = append(runEntries(r.Stdout), r.status())
		for _, h := range s.hosts {
			r.entries = append(r.entries, fmt.Sprintf("scripts on %s: %d", h.Node, h.deploys.Load()))
		}
		return r
	}
}

// runEntries returns an entry for each line of "serf run". It omits the details, which are for
// people.
func runEntries(output string) []string {
	var entries []string
	for _, line := range lines(output) {
		var fields map[string]json.RawMessage
		if json.Unmarshal([]byte(line), &fields) == nil {
			entries = append(entries, fmt.Sprintf("%s %s %s %s", fields["outcome"], fields["member"], fields["exit_status"], fields["output"]))
			continue
		}
		words := strings.Fields(line)
		if len(words) > 2 && (words[1] == "n1" || words[1] == "n2") {
			words = words[:2]
		}
		entries = append(entries, runVariables.ReplaceAllString(strings.Join(words, " "), "N"))
	}
	return entries
}
