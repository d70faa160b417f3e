//go:build real

package doctor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent/doctor"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// Doctor measures delay and loss, so the scenarios must leave each other enough processor time.
func TestMain(m *testing.M) {
	process.Suite{Parallel: 16, Isolated: true}.Main(process.WithEmptyHome(m.Run))
}

// Encryption keys.
const (
	key1 = "MDEyMzQ1Njc4OWFiY2RlZg=="
	key2 = "YW5vdGhlciBrZXkgaGVyZQ=="
)

type agent = *process.Agent

// world is a cluster in a network of its own.
type world struct {
	*testing.T
	*process.Cluster
	network *process.Network
	router  *process.Host    // of behindNAT
	other   *process.Network // of twoSites

	advice   string // all remedies that doctor has printed
	taken    string // the steps that the scenario has taken from them
	followed string // those before the last cure
}

// play runs scenarios concurrently.
func play(t *testing.T, scenarios map[string]func(w *world)) {
	t.Parallel()
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			scenario(w)
			w.requireListedSteps()
		})
	}
}

// requireListedSteps requires that this scenario has taken the steps that the list of remedies has
// for it, and that the cluster was healthy afterwards.
func (w *world) requireListedSteps() {
	for _, step := range sections(w.T, listPath)[w.Name()] {
		if !stepExpr(step).MatchString(w.followed) {
			w.Errorf("%s: the step was not taken, or no cure has followed: %s", listPath, step)
		}
	}
}

// stepExpr returns the regular expression for a step of a list.
func stepExpr(step string) *regexp.Regexp {
	return regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(step), varies, ".*"))
}

func newWorld(t *testing.T) *world {
	network := process.NewNetwork(t)
	return &world{T: t, Cluster: network.NewCluster(), network: network}
}

// start adds n agents of this project to the cluster.
func (w *world) start(n int, args ...string) []agent { return w.Start(n, process.Ours, args...) }

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// file creates a file and returns its path.
func (w *world) file(content string) string {
	path := filepath.Join(w.TempDir(), "file")
	testutil.WriteFile(w, path, content)
	w.must(os.Chmod(path, 0o600))
	return path
}

func (w *world) keyFlag(key string) string { return "-encrypt-file=" + w.file(key) }

// hung is far more than a run takes on a busy machine. Package doctor tests the limit in virtual
// time.
const hung = 30 * time.Second

// examine runs serf doctor on the host of a. It repeats a run whose time was too short for the
// checks of the host.
func (w *world) examine(a agent, args ...string) (report doctor.Report) {
	w.Helper()
	process.Eventually(w, "doctor checks the host", func() error {
		report = w.examineOnce(a, args...)
		if slices.ContainsFunc(report.Checks, func(c doctor.Check) bool { return c.ID == "host" }) {
			return errors.New(describe(report.Checks...))
		}
		return nil
	})
	return report
}

func (w *world) examineOnce(a agent, args ...string) (report doctor.Report) {
	w.Helper()
	r, err := process.Run(a.ClientCommand(w.Context(), process.Ours, "doctor", append([]string{"-format=json"}, args...)...))
	w.must(err)
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil {
		w.Fatalf("serf doctor on %s: %v in %s%s", a.Node, err, r.Stdout, r.Stderr)
	}
	for _, c := range report.Checks {
		w.advice += c.Remedy + "\n"
		if strings.ContainsRune(c.ID+c.Remedy, 0) {
			w.Errorf("serf doctor on %s prints the mark of a restart: %q", a.Node, describe(c))
		}
	}
	if report.Seconds > hung.Seconds() || (r.Status == 1) != (report.Fail > 0) {
		w.Errorf("serf doctor on %s: status %d after %.1f s with %d failures", a.Node, r.Status, report.Seconds, report.Fail)
	}
	return report
}

// openRPC is the warning about the RPC address that all agents of these tests have.
const openRPC = "accepts commands without authentication"

// noTimeServer is the warning about the clock of the machine that runs these tests.
const noTimeServer = "this host's clock is not synchronised"

// problems returns the warnings and failures, except openRPC and noTimeServer.
func problems(r doctor.Report) []doctor.Check {
	return slices.DeleteFunc(slices.Clone(r.Checks), func(c doctor.Check) bool {
		isProblem := c.Result == doctor.Warn || c.Result == doctor.Fail
		return !isProblem || strings.Contains(c.Text, openRPC) || strings.Contains(c.Text, noTimeServer)
	})
}

func describe(checks ...doctor.Check) string {
	var lines []string
	for _, c := range checks {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s %s: %s => %s", c.Result, c.ID, c.Text, c.Remedy), " => "))
	}
	return strings.Join(slices.Compact(lines), "\n")
}

// diagnose runs serf doctor, and requires problems as match does.
func (w *world) diagnose(a agent, want ...string) (remedy string) {
	w.Helper()
	return w.match(w.settle(a, nil, want...), want...)
}

// diagnoseQuickly is diagnose with a quick run. That can be too short for an agent with a snapshot,
// which searches the open files of all tests for another writer.
func (w *world) diagnoseQuickly(a agent, want ...string) (remedy string) {
	w.Helper()
	return w.match(w.settle(a, []string{"-quick"}, want...), want...)
}

// settleTimeout is enough for three runs, and less than the minute for which incidents are listed.
const settleTimeout = 20 * time.Second

// settle runs serf doctor until its problems are those that match wants, and returns the last
// report. A fault gets settleTimeout to reach the agent. A healthy cluster gets only one run.
func (w *world) settle(a agent, args []string, want ...string) (r doctor.Report) {
	w.Helper()
	process.Poll(settleTimeout, time.Second, func() bool {
		r = w.examine(a, args...)
		_, err := compare(r, want)
		if err != nil {
			w.Logf("serf doctor on %s: %v", a.Node, err)
		}
		return err == nil || len(want) == 0
	})
	return r
}

// match requires that each regular expression matches a problem, as printed by describe, and that
// there are no others. An expression that begins with "maybe " is optional. match returns the
// remedy of the first one. A fault may also have caused failures and a doubtful view.
func (w *world) match(r doctor.Report, want ...string) (remedy string) {
	w.Helper()
	w.Logf("serf doctor:\n%s", describe(problems(r)...))
	remedy, err := compare(r, want)
	w.must(err)
	return remedy
}

// compare is match with an error instead of a failure.
func compare(r doctor.Report, want []string) (remedy string, err error) {
	rest := withoutRestartRisks(problems(r))
	for n, expr := range want {
		expr, optional := strings.CutPrefix(expr, "maybe ")
		matches := func(c doctor.Check) bool { return regexp.MustCompile(expr).MatchString(describe(c)) }
		i := slices.IndexFunc(rest, matches)
		if i < 0 && !optional {
			return "", fmt.Errorf("no problem matches %q in\n%s", expr, describe(r.Checks...))
		}
		if n == 0 && i >= 0 {
			remedy = rest[i].Remedy
		}
		rest = slices.DeleteFunc(rest, matches)
	}
	if len(want) > 0 {
		rest = slices.DeleteFunc(rest, func(c doctor.Check) bool { return c.ID == "cluster" || isHistory(c) })
	}
	if len(rest) > 0 {
		return "", fmt.Errorf("unexpected problems:\n%s", describe(rest...))
	}
	return remedy, nil
}

// riskyRestart begins a remedy whose restart has risks.
const riskyRestart = `restarting this agent may be unsafe: deal with the "restart" findings first; `

// withoutRestartRisks removes the risks that a remedy points to. Most scenarios have one, because
// their first agent has no join address. TestRisksOfARestart is about them.
func withoutRestartRisks(checks []doctor.Check) []doctor.Check {
	isRisky := false
	for i, c := range checks {
		isRisky = isRisky || strings.HasPrefix(c.Remedy, riskyRestart)
		checks[i].Remedy = strings.TrimPrefix(c.Remedy, riskyRestart)
	}
	return slices.DeleteFunc(checks, func(c doctor.Check) bool { return isRisky && c.ID == "restart" })
}

// awaitFinding runs serf doctor until a problem contains text, and returns that report.
func (w *world) awaitFinding(a agent, text string) (r doctor.Report) {
	w.Helper()
	process.Await(w, process.Timeout, time.Second, "a problem with "+text, func() error {
		r = w.examine(a)
		if found := describe(problems(r)...); !strings.Contains(found, text) {
			return fmt.Errorf("got %q", found)
		}
		return nil
	})
	return r
}

// isHistory reports whether c is about the past, which no remedy changes.
func isHistory(c doctor.Check) bool { return c.ID == "failures" || c.ID == "start" }

// cured waits until a lists all agents that run, and serf doctor reports no problem, except those
// of the past. Its problems include open listeners and secrets that others can read.
func (w *world) cured(a agent, args ...string) {
	w.Helper()
	w.followed = w.taken
	process.Eventually(w, "the remedy works", func() error {
		if left := slices.DeleteFunc(problems(w.examine(a, args...)), isHistory); len(left) > 0 {
			return fmt.Errorf("%s", describe(left...))
		}
		if a.Process == nil { // only the host was examined
			return nil
		}
		if alive := a.MustRun(w, "members", "-status=alive"); strings.Count(alive, "\n") < len(w.Running()) {
			return fmt.Errorf("%d agents run, and the members are\n%s", len(w.Running()), alive)
		}
		return nil
	})
}

// part returns the first match of a regular expression in a remedy, or its group if it has one.
// The step with the match counts as taken.
func (w *world) part(remedy, expr string) string {
	w.Helper()
	match := regexp.MustCompile(expr).FindStringSubmatch(remedy)
	if match == nil {
		w.Fatalf("the remedy %q does not contain %s", remedy, expr)
	}
	w.taken += regexp.MustCompile(`[^;\n]*(?:`+expr+`)[^;\n]*`).FindString(remedy) + "\n"
	return match[len(match)-1]
}

// follow takes steps that are not commands, which the caller then does by hand. Doctor must have
// printed them.
func (w *world) follow(steps ...string) {
	w.Helper()
	for _, step := range steps {
		w.part(w.advice, regexp.QuoteMeta(step))
	}
}

// flag returns a flag with its value from a remedy.
func (w *world) flag(remedy, name string) string {
	w.Helper()
	return w.part(remedy, name+`=[^ ,;]+`)
}

// paste runs a command of a remedy in a shell on the host of a.
func (w *world) paste(a agent, command string) string {
	w.Helper()
	script := fmt.Sprintf("serf() { %q \"$@\"; }; export SERF_RPC_ADDR=%s; %s", process.Ours, a.RPC, command)
	args := slices.Concat(a.Wrapper, []string{"sh", "-c", script})
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		w.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

// open opens the ports that a remedy names, in the firewalls of the hosts that it names.
func (w *world) open(remedy string) {
	w.Helper()
	w.part(remedy, `(?:open|allow outgoing packets to) \d+/`)
	for _, a := range w.Agents {
		if !regexp.MustCompile(regexp.QuoteMeta(a.Host.Addr) + `\b`).MatchString(remedy) {
			continue
		}
		a.Host.Filter()
		for _, m := range regexp.MustCompile(`(\d+)/(UDP|TCP)`).FindAllStringSubmatch(remedy, -1) {
			for _, rule := range []string{"in %s dport", "in %s sport", "out %s dport", "out %s sport"} {
				a.Host.Nft("insert rule inet faults " + fmt.Sprintf(rule, strings.ToLower(m[2])) + " " + m[1] + " accept")
			}
		}
	}
}

// restart kills agents and starts them again. Flags replace earlier ones with their name.
func (w *world) restart(agents []agent, flags ...string) {
	w.Helper()
	for _, a := range agents {
		a.Kill()
		setFlags(a, flags...)
	}
	w.Join(agents...)
}

func setFlags(a agent, flags ...string) {
	for _, flag := range flags {
		name, _, _ := strings.Cut(flag, "=")
		a.Args = append(slices.DeleteFunc(a.Args, func(arg string) bool { return strings.HasPrefix(arg, name+"=") }), flag)
	}
}

// awaitFailure waits until a lists victim as failed.
func (w *world) awaitFailure(a, victim agent) {
	w.Helper()
	a.AwaitLog(w, "EventMemberFailed: "+victim.Node+" ")
}

// witness waits until victim has failed, and returns one of the others that has checked that
// itself. An agent that has only got a report does not know the cause.
func (w *world) witness(victim agent, others ...agent) (found agent) {
	w.Helper()
	for _, a := range others {
		w.awaitFailure(a, victim)
	}
	process.Eventually(w, "an agent knows the cause", func() error {
		for _, found = range others {
			if w.hasSeenStop(found, victim) {
				return nil
			}
		}
		return errors.New("all have only got a report")
	})
	return found
}

// hasSeenStop reports whether a has itself found that the failed agent victim has stopped.
func (w *world) hasSeenStop(a, victim agent) bool {
	w.Helper()
	return strings.Contains(describe(w.examine(a, "-quick", victim.Node).Checks...), "agent stopped")
}

// serveHTTP runs a web server on the gossip port of a.
func (w *world) serveHTTP(a agent) (stop func()) {
	var ln net.Listener
	w.must(a.Host.Do(func() (err error) { ln, err = net.Listen("tcp", a.Bind); return err }))
	server := &http.Server{Handler: http.NotFoundHandler()}
	go func() { _ = server.Serve(ln) }()
	stop = func() {
		// A process that is starting has a copy of the socket, which would keep the port in use.
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
		_ = server.Close()
	}
	w.Cleanup(stop)
	return stop
}

// sendHTTP sends a request of a web client from a host to addr, and waits for the end of the reply.
func (w *world) sendHTTP(from *process.Host, addr string) {
	w.must(from.Do(func() error {
		conn, err := net.DialTimeout("tcp", addr, process.Timeout)
		if err != nil {
			return err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(process.Timeout))
		_, err = fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", addr)
		_, _ = io.Copy(io.Discard, conn) // the agent may reset the connection
		return err
	}))
}

// lose is the rule that drops a percentage of the packets from other hosts.
func lose(percent int) string {
	return fmt.Sprintf("in iif != lo numgen random mod 100 < %d drop", percent)
}
