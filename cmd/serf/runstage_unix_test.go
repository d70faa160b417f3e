//go:build unix && real

package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/cmd/internal/run/advice"
	"serf/sim/testutil"
)

// stageTimeout limits each wait on a stage. A printed release has the default of -healthy-for.
const stageTimeout = 3 * time.Minute

// installScript is the handler of releases and of the run "deploy". Files in the directory of the
// stage decide what it does. The application of a server runs the version in NAME.version, and does
// not start while the database is away.
const installScript = `cd "${0%/*}"
read -r version
while [ -e "hold.$SERF_SELF_NAME.$version" ]; do : >"held.$SERF_SELF_NAME"; sleep 0.2; done
if [ -e "fail.$SERF_SELF_NAME" ]; then exit 1; fi
if [ -e database.away ]; then version=; fi
printf %s "$version" >"$SERF_SELF_NAME.new" && mv "$SERF_SELF_NAME.new" "$SERF_SELF_NAME.version"
`

// stage is a site in the process of the test: the agent ci, and servers of http.
type stage struct {
	*testing.T
	dir     string
	purpose advice.Purpose // of the commands that the test follows
	agents  map[string]stageAgent
	servers []string
	// hasFollowed reports that the test has taken a command of that purpose from an output.
	hasFollowed bool
}

type stageAgent struct {
	*runningCommand
	bind, rpc string
}

// printedCommands has the commands that each program has printed, by its channel of signals.
var printedCommands sync.Map

func init() {
	testHookAdvice = func(p *program, line advice.Line) {
		earlier, _ := printedCommands.Load(p.signals)
		commands, _ := earlier.([]advice.Command)
		printedCommands.Store(p.signals, append(commands, line.Commands()...))
	}
}

func newStage(t *testing.T, purpose advice.Purpose) *stage {
	s := &stage{T: t, dir: testutil.ShortTempDir(t), purpose: purpose, agents: make(map[string]stageAgent)}
	// See startReleaseServer.
	t.Cleanup(func() {
		testutil.Eventually(t, "the directory is removed", func() bool { return os.RemoveAll(s.dir) == nil })
	})
	testutil.SkipIfHostLacks(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", s.path("ci's key")).Run())
	s.write("allowed", "ci "+s.read("ci's key.pub"))
	s.write("install", installScript)
	s.addAgent("ci")
	return s
}

func (s *stage) path(name string) string    { return filepath.Join(s.dir, name) }
func (s *stage) write(name, content string) { testutil.WriteFile(s, s.path(name), content) }
func (s *stage) set(name string)            { s.write(name, "") }
func (s *stage) clear(name string)          { testutil.Require(s, os.Remove(s.path(name))) }

func (s *stage) isSet(name string) bool {
	_, err := os.Stat(s.path(name))
	return err == nil
}

// read returns "" for a missing file.
func (s *stage) read(name string) string {
	content, _ := os.ReadFile(s.path(name))
	return string(content)
}

func (s *stage) await(what string, condition func() bool) {
	s.Helper()
	for deadline := time.Now().Add(stageTimeout); !condition(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Fatalf("timeout while waiting until %s", what)
		}
	}
}

func (s *stage) awaitText(c *runningCommand, pattern string) []string {
	s.Helper()
	re := regexp.MustCompile("(?m)" + pattern)
	s.await("the output matches "+pattern, func() bool { return hasExited(c) || re.MatchString(c.out.String()) })
	match := re.FindStringSubmatch(c.out.String())
	if match == nil {
		s.Fatalf("no %q in the output:\n%s", pattern, c.out)
	}
	return match
}

func hasExited(c *runningCommand) bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

// keep ends c at the end of the test.
func (s *stage) keep(c *runningCommand) *runningCommand {
	s.Cleanup(func() {
		c.stop()
		<-c.exited
	})
	return c
}

func (s *stage) addAgent(name string, flags ...string) {
	s.Helper()
	if name != "ci" {
		flags = append(flags, "-join="+s.agents["ci"].bind)
	}
	a := s.keep(startAgent(program{}, name, flags...))
	addresses := s.awaitText(a, banner)
	s.agents[name] = stageAgent{a, addresses[1], addresses[2]}
}

// addServer starts a server. Its check fails without an application, while the database is away,
// and while NAME.broken or VERSION.broken exists.
func (s *stage) addServer(name string, flags ...string) {
	s.Helper()
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		version := s.read(name + ".version")
		if version == "" || slices.ContainsFunc([]string{"database.away", name + ".broken", version + ".broken"}, s.isSet) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	s.Cleanup(application.Close)
	script := "sh " + s.path("install")
	s.addAgent(name, append(flags, fmt.Sprint("-tag=port_http=", application.Listener.Addr().(*net.TCPAddr).Port), "-check=http=/healthz",
		"-allowed-signers-file="+s.path("allowed"), "-release-file="+s.path(name+".json"),
		"-event-handler=release:http="+script, "-event-handler=run:deploy="+script)...)
}

// serve starts the servers web1 to webN with the version v0, and releases the versions.
func (s *stage) serve(n int, versions ...string) {
	s.Helper()
	for i := range n {
		name := fmt.Sprint("web", i+1)
		s.servers = append(s.servers, name)
		s.write(name+".version", "v0")
		s.addServer(name)
	}
	slices.Sort(s.servers)
	for _, name := range append([]string{"ci"}, s.servers...) {
		s.awaitMembers(name, "-status=alive -tag=port_http=.+", s.servers...)
	}
	for _, version := range versions {
		s.end(s.release("-batch=100% -min-up=0 "+version), 0)
	}
	s.awaitUp(s.servers...)
}

// awaitMembers waits until an agent lists exactly these members for the filters.
func (s *stage) awaitMembers(agent, filters string, names ...string) {
	s.Helper()
	s.await(fmt.Sprint(agent, " lists ", names, " for ", filters), func() bool {
		out, _, _ := runOn(s.agents[agent].rpc, false, strings.Fields("members -columns=name "+filters)...)
		return slices.Equal(strings.Fields(out), names)
	})
}

func (s *stage) awaitUp(names ...string) {
	s.Helper()
	s.awaitMembers("ci", "-status=alive -tag=port_http=.+", names...)
}

// awaitList waits until "serf release -list" matches pattern.
func (s *stage) awaitList(pattern string) {
	s.Helper()
	s.await("the list matches "+pattern, func() bool {
		out, notes, _ := runOn(s.agents["ci"].rpc, false, "release", "-service=http", "-list")
		return regexp.MustCompile(pattern).MatchString(out + notes)
	})
}

// wantServing checks that all servers run the version, and waits until they are announced.
func (s *stage) wantServing(version string) {
	s.Helper()
	for _, name := range s.servers {
		testutil.Want(s, "the version of "+name, s.read(name+".version"), version)
	}
	s.awaitUp(s.servers...)
}

// kill ends an agent without a leave.
func (s *stage) kill(name string) {
	s.agents[name].stop()
	<-s.agents[name].exited
}

// command starts a command for the agent ci, which only its flags name.
func (s *stage) command(name, words string) *runningCommand {
	flags := []string{name, "-rpc-addr=" + s.agents["ci"].rpc, "-identity=" + s.path("ci's key")}
	return s.keep(start(program{rpcTimeout: stageTimeout}, append(flags, strings.Fields(words)...)...))
}

func (s *stage) release(words string) *runningCommand {
	return s.command("release", "-service=http -drain=1ms -healthy-for=0 "+words)
}

// hold starts a command, and returns when the script of the version waits on the server.
func (s *stage) hold(server, version string, command func() *runningCommand) (c *runningCommand, resume func()) {
	s.Helper()
	s.set("hold." + server + "." + version)
	c = command()
	s.await("the script waits on "+server, func() bool { return s.isSet("held."+server) || hasExited(c) })
	if hasExited(c) && !s.isSet("held."+server) {
		s.Fatalf("no script has started on %s:\n%s", server, c.out)
	}
	return c, func() { s.clear("hold." + server + "." + version) }
}

// holdRelease is hold for a release. The last of its words is the version.
func (s *stage) holdRelease(server, words string) (c *runningCommand, resume func()) {
	s.Helper()
	return s.hold(server, words[strings.LastIndex(words, " ")+1:], func() *runningCommand { return s.release(words) })
}

// end waits for a command, whose output must match the patterns. It accepts any status for -1.
func (s *stage) end(c *runningCommand, status int, patterns ...string) *runningCommand {
	s.Helper()
	s.await("the command has ended", func() bool { return hasExited(c) })
	s.Logf("exit status %d:\n%s", c.status, c.out)
	if status >= 0 && c.status != status {
		s.Fatalf("want the exit status %d", status)
	}
	for _, pattern := range patterns {
		s.awaitText(c, pattern)
	}
	return c
}

// cancel ends a command as a CI system does.
func (s *stage) cancel(c *runningCommand, status int) *runningCommand {
	s.Helper()
	c.signals <- syscall.SIGTERM
	return s.end(c, status)
}

// printed returns the text of each command with the purpose of the stage that c has printed.
func (s *stage) printed(c *runningCommand) (texts []string) {
	s.Helper()
	recorded, _ := printedCommands.Load((<-chan os.Signal)(c.signals))
	commands, _ := recorded.([]advice.Command)
	for _, command := range commands {
		if command.Purpose == s.purpose {
			s.awaitText(c, `(^| )`+regexp.QuoteMeta(command.String())+`($|[ ;])`)
			texts = append(texts, command.String())
		}
	}
	if len(texts) == 0 {
		s.Fatalf("no command has the purpose %d:\n%s", s.purpose, c.out)
	}
	s.hasFollowed = true
	return texts
}

// paste runs a line that a shell has split. On a host, the default agent is that of the host.
// Otherwise there is none, so that the line must name it.
func (s *stage) paste(host, line string) *runningCommand {
	s.Helper()
	s.Log("pasting: " + line)
	words, err := exec.Command("sh", "-c", `serf() { printf '%s\0' "$@"; }; `+line).Output()
	testutil.Require(s, err)
	env := map[string]string{"SERF_RPC_ADDR": "unix://" + s.path("no agent"), "TERM": "dumb"}
	if host != "" {
		env["SERF_RPC_ADDR"] = s.agents[host].rpc
	}
	p := program{terminal: true, rpcTimeout: stageTimeout, getenv: func(name string) string { return env[name] }}
	return s.keep(start(p, strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")...))
}

// follow runs the commands with the purpose of the stage that c has printed. Each must succeed, and
// print what matches the patterns.
func (s *stage) follow(c *runningCommand, patterns ...string) {
	s.Helper()
	s.followOn("", c, patterns...)
}

func (s *stage) followOn(host string, c *runningCommand, patterns ...string) {
	s.Helper()
	for _, line := range s.printed(c) {
		s.end(s.paste(host, line), 0, patterns...)
	}
}

// followTo is follow for a release, after which version must be wanted and serve on all servers.
func (s *stage) followTo(c *runningCommand, version string) {
	s.Helper()
	s.follow(c)
	s.wantServing(version)
	s.awaitList(`\AWanted: ` + version + `,`)
}

// blockTCP returns an address that passes packets on to the agent name, and answers no stream.
func (s *stage) blockTCP(name string) (addr string, connect func()) {
	var packets net.PacketConn
	s.await("a port is free for TCP and UDP", func() bool {
		streams, err := net.Listen("tcp", "127.0.0.1:0")
		testutil.Require(s, err)
		s.Cleanup(func() { streams.Close() })
		packets, err = net.ListenPacket("udp", streams.Addr().String())
		return err == nil
	})
	s.Cleanup(func() { packets.Close() })
	return packets.LocalAddr().String(), func() {
		to, err := net.ResolveUDPAddr("udp", s.agents[name].bind)
		testutil.Require(s, err)
		go func() {
			for b := make([]byte, 1<<16); ; {
				n, _, err := packets.ReadFrom(b)
				if err != nil {
					return
				}
				_, _ = packets.WriteTo(b[:n], to) // a lost packet is repeated
			}
		}()
	}
}
