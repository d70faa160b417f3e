//go:build real

package run

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestEveryOutcome(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	add := func(name string, args ...string) *process.Agent {
		return s.Add(process.Ours, append([]string{"-node=" + name, "-tag=role=web", "-tag=port_http=1", "-check-interval=1s"}, args...)...)
	}
	const passes = "-check=http=exec:true"
	for _, name := range []string{"ok", "failed", "busy", "unknown"} {
		add(name, s.signed(passes)...)
	}
	unreachable := add("unreachable")
	add("unhealthy", s.signed("-check=http=exec:false")...)
	add("no-handler", passes)
	s.write("none", "")
	add("denied", s.handler("run:sh"), "-allowed-signers-file="+s.path("none"), passes)
	add("other", s.signed("-tag=role=webdb")...)
	theirs := s.Add(process.Theirs, "-node=unsupported", "-tag=role=web", s.handler("query"))
	s.Join(s.Agents...)
	s.AwaitAgreement()
	unreachable.Kill()
	s.Agents[0].AwaitLog(t, "EventMemberFailed: unreachable")
	s.run(2, args("-node=busy -timeout=1ms sh", untilReleased), `unknown      busy  still running after 1ms`)
	s.awaitStarts("busy")
	s.wantStarts("busy")

	line := args("-tag role=web -timeout=5s -wait-healthy=5s -healthy-for=0 sh",
		`case $SERF_SELF_NAME in failed) echo a; printf 'b\033\377' >&2; exit 3;; unknown) `+untilReleased+`;; *) echo "$SERF_RUN_SIGNER";; esac`)
	s.run(2, line, `Signed by alice \(SHA256:\S{43}\)`,
		`ok           ok           \d+\.\d s  alice`,
		`failed       failed       \d+\.\d s  exit status 3\n {13}\| a\n {13}\| b\\x1b\\xff`,
		`unhealthy    unhealthy    \d+\.\d s  check http: .*exit status 1`,
		`unknown      unknown      still running after 5s`,
		`denied       denied       key is not allowed`,
		`no-handler   no-handler   no handler for sh`,
		`busy         busy         running for \d+ s, signed by alice`,
		`unsupported  unsupported  no reply: HashiCorp Serf or an embedded member`,
		`unreachable  unreachable  member is failed`,
		`1 failed, 1 unhealthy, 1 unknown, 1 denied, 1 no-handler, 1 busy, 1 unsupported, 1 unreachable, 1 ok in \d+\.\d s`,
		`hint: add -status=alive, or remove \S+ with serf force-leave -rpc-addr=\S+ -prune \S+`,
		`hint: check what is running on unsupported: neither HashiCorp Serf nor a program that embeds a member will reply`,
		`hint: to retry the rest, select them with -node=busy -node=denied -node=failed .* -node=unsupported`)
	s.wantStarts("failed ok unhealthy unknown")

	s.run(0, args("-node=unknown -stop sh"))
	results := decodeLines(t, s.run(2, append(line, "-format=json")))
	s.wantStarts("failed ok unhealthy unknown")
	for member, r := range results {
		if r["outcome"] != member || len(results) != 9 {
			t.Errorf("%v among %d results", r, len(results))
		}
	}
	for member, want := range map[string]map[string]any{
		"failed": {"detail": "exit status 3", "exit_status": 3.0, "output": "a\nb\x1b\uFFFD", "output_base64": "YQpiG/8=", "signer": "alice"},
		"denied": {"detail": "key is not allowed", "exit_status": nil, "output": "", "signer": nil},
	} {
		maps.Copy(want, map[string]any{"run": results["ok"]["run"], "member": member, "outcome": member, "seconds": results[member]["seconds"], "omitted_bytes": 0.0})
		if !maps.Equal(results[member], want) {
			t.Errorf("got %v, want %v", results[member], want)
		}
	}

	s.run(1, args("-name=ok|denied -batch=1 sh"), `skipped      ok`)
	s.run(0, args("-node=ok -dry-run sh"), `ready        ok  signed by alice`)
	s.wantStarts("")
	if log := theirs.Log(); regexp.MustCompile(`\[(WARN|ERR)\] (serf|agent):|query|user msg`).MatchString(log) {
		t.Errorf("log of HashiCorp Serf:\n%s", log)
	}
}

// decodeLines returns the JSON objects in output by their member.
func decodeLines(t *testing.T, output string) map[string]map[string]any {
	results := make(map[string]map[string]any)
	for line := range strings.Lines(output) {
		var r map[string]any
		testutil.Require(t, json.Unmarshal([]byte(line), &r))
		results[r["member"].(string)] = r
	}
	return results
}

func TestBatches(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	agents := s.Start(6, process.Ours, s.signed()...)
	for _, batch := range []string{"2", "49%"} {
		s.write("steps", "")
		s.run(0, args("-all sh -batch="+batch, "echo + >> steps; sleep 0.2; echo - >> steps"), `6 ok in .*`)
		s.wantStarts("n1 n2 n3 n4 n5 n6")
		running := 0
		for step := range strings.FieldsSeq(s.read("steps")) {
			running += map[string]int{"+": 1, "-": -1}[step]
			if running > 2 {
				t.Errorf("-batch=%s: three scripts have run concurrently", batch)
			}
		}
	}

	_, out, wait := s.background(args("-all -batch=2 sh", `if [ $SERF_SELF_NAME = n2 ]; then touch second; `+untilReleased+
		`; else until [ -e second ]; do sleep 0.05; done; exit 1; fi`)...)
	s.await("n3 has failed", func() bool { return strings.Contains(out.String(), "failed") })
	s.release()
	wait(2, `ok           n2 .*`, `1 failed, 4 skipped, 1 ok in .*`)
	s.wantStarts("n2 n3")

	agents[5].Kill()
	s.run(1, args("-all -batch=2 sh"), `unreachable  n6  member is failed`, `1 unreachable, 5 skipped in .*`)
	s.wantStarts("")
	s.run(0, args("-all -batch=2 -status=alive sh"), `5 ok in .*`)
}

func TestEndsWhileScriptRuns(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		end  func(s *site, command *process.Process, awaitStop func())
		want string
	}{
		"Ctrl-C": {func(s *site, p *process.Process, awaitStop func()) {
			testutil.Require(s.t, p.Signal(os.Interrupt))
			awaitStop()
			s.release()
		}, `ok           n2 .*`},
		"Ctrl-C twice": {func(s *site, p *process.Process, awaitStop func()) {
			testutil.Require(s.t, p.Signal(os.Interrupt))
			awaitStop()
			testutil.Require(s.t, p.Signal(os.Interrupt))
		}, `unknown      n2  the command was interrupted`},
		"SIGTERM": {func(s *site, p *process.Process, _ func()) { testutil.Require(s.t, p.Signal(syscall.SIGTERM)) },
			`unknown      n2  the command was interrupted`},
		"own agent": {func(s *site, _ *process.Process, _ func()) { s.Agents[0].Kill() },
			`unknown      n2  lost the connection to the agent`},
		"restart": {func(s *site, _ *process.Process, _ func()) {
			s.Agents[1].Kill()
			s.Join(s.Agents[1])
		}, `unknown      n2  the agent restarted`},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, process.NewCluster(t))
			s.Start(2, process.Ours, s.signed()...)
			p, out, wait := s.background(args("-all -batch=1 sh", untilReleased+"; touch ended")...)
			s.awaitStarts("n2")
			tt.end(s, p, func() {
				s.await("the command stops", func() bool { return strings.Contains(out.String(), "No more scripts will be started") })
			})
			wait(2, tt.want, `skipped      n1`)
			s.release()
			s.await("the script has ended by itself", func() bool { _, err := os.Stat(s.path("ended")); return err == nil })
			s.wantStarts("n2")
		})
	}
}

func TestEndlessOutputDoesNotGrowAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Start(2, process.Ours, s.signed()...)[1]
	s.run(0, args("-node=n2 sh"))
	before, err := a.MemoryKiB("VmHWM")
	testutil.Require(t, err)
	r := decodeLines(t, s.run(0, args("-node=n2 -format=json sh", "head -c 1073741824 /dev/zero")))["n2"]
	after, err := a.MemoryKiB("VmHWM")
	testutil.Require(t, err)
	t.Logf("peak memory: %d KiB before, %d KiB after", before, after)
	if after > before+8<<10 || r["omitted_bytes"] != float64(1<<30-64<<10) || len(r["output"].(string)) != 64<<10 {
		t.Errorf("omitted %v bytes; grew by %d KiB", r["omitted_bytes"], after-before)
	}
}
