//go:build real

package examples

import (
	"context"
	"fmt"
	"go/format"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	library "serf/agent"
	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/transport"
)

// firstProgram returns the first program of the library's page.
func firstProgram(t *testing.T) string {
	page, err := os.ReadFile(root + "docs/library.md")
	testutil.Require(t, err)
	_, program, _ := strings.Cut(string(page), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	return program
}

func TestFirstProgramIsShortAndInThePackageComment(t *testing.T) {
	program := firstProgram(t)
	if n := strings.Count(program, "\n"); n > 45 {
		t.Errorf("the program has %d lines, want at most 45", n)
	}
	formatted, err := format.Source([]byte(program))
	testutil.Require(t, err)
	testutil.Want(t, "the formatted program", string(formatted), program)
	comment, err := os.ReadFile(root + "agent/doc.go")
	testutil.Require(t, err)
	_, body, _ := strings.Cut(strings.TrimSuffix(program, "\n}\n"), "func main() {")
	if !strings.Contains(string(comment), strings.ReplaceAll(body, "\n", "\n//")+"\n//\n") {
		t.Errorf("agent/doc.go does not show these lines:%s", body)
	}
}

// buildFirstProgram builds the program in a module of its own, and returns its path.
func buildFirstProgram(t *testing.T) string {
	checkout, err := filepath.Abs(root)
	testutil.Require(t, err)
	dir := t.TempDir()
	testutil.WriteFile(t, dir+"/main.go", firstProgram(t))
	build := exec.Command("sh", "-ec", `go mod init example.org/member
		go mod edit -require serf@v0.0.0 -replace "serf=$0"
		cp "$0/go.sum" .
		go build -mod=mod`, checkout)
	build.Dir, build.Env = dir, append(os.Environ(), "GOPROXY=off", "GOWORK=off")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return dir + "/member"
}

// site is a network in which the program runs. Its only host names are those of the seeds.
type site struct {
	*process.Network
	t       *testing.T
	program string
	seed    *process.Host
	seed2   *process.Host
	etc     string // the folder with the files for host names
}

func newSite(t *testing.T, program string) *site {
	s := &site{Network: process.NewNetwork(t), t: t, program: program, etc: t.TempDir()}
	s.seed, s.seed2 = s.NewHost(), s.NewHost()
	testutil.WriteFile(t, s.etc+"/hosts", s.seed.Addr+" seed.example.com\n"+s.seed2.Addr+" seed2.example.com\n")
	testutil.WriteFile(t, s.etc+"/nsswitch.conf", "hosts: files\n")
	return s
}

// startSeed runs "serf agent" without a snapshot at seed.example.com.
func (s *site) startSeed() *process.Agent {
	a := s.seed.NewAgent(process.Ours, "seed")
	a.MustStart(s.t)
	return a
}

// instance is a process of the program.
type instance struct {
	*process.Process
	t          *testing.T
	lists, log process.Output
}

// start runs the program on h, which gets the given name.
func (s *site) start(h *process.Host, name string) *instance {
	const script = `echo "$1" >/proc/sys/kernel/hostname
		for file in hosts nsswitch.conf; do mount --bind "$2/$file" /etc/$file; done
		exec "$0"`
	args := slices.Concat(h.Wrapper(), []string{"unshare", "--uts", "--mount", "sh", "-ec", script, s.program, name, s.etc})
	cmd, p := exec.Command(args[0], args[1:]...), &instance{t: s.t}
	cmd.Stdout, cmd.Stderr = &p.lists, &p.log
	var err error
	p.Process, err = process.Start(cmd)
	testutil.Require(s.t, err)
	s.t.Cleanup(p.Kill)
	return p
}

// awaitList waits until the last list of p has exactly these names.
func (p *instance) awaitList(names ...string) {
	p.t.Helper()
	process.Eventually(p.t, fmt.Sprint("the list ", names), func() error {
		if lists := p.lists.String(); !strings.HasSuffix(lists, fmt.Sprintln(names)) {
			return fmt.Errorf("got\n%s%s", lists, &p.log)
		}
		return nil
	})
}

// awaitLog waits until p has logged text.
func (p *instance) awaitLog(text string) {
	p.t.Helper()
	process.Eventually(p.t, text, func() error {
		if !strings.Contains(p.log.String(), text) {
			return fmt.Errorf("got\n%s", &p.log)
		}
		return nil
	})
}

// stop sends SIGTERM, and expects a successful exit.
func (p *instance) stop() {
	p.t.Helper()
	if status, err := p.Stop(syscall.SIGTERM, process.Timeout); status != 0 || err != nil {
		p.t.Fatalf("got exit status %d and %v, want 0:\n%s", status, err, &p.log)
	}
}

// hostTransport lets a member in the process of the test use the network of a host.
type hostTransport struct {
	*transport.Net
	host *process.Host
}

func (n hostTransport) Dial(ctx context.Context, to netip.AddrPort) (conn net.Conn, err error) {
	err = n.host.Do(func() (err error) {
		conn, err = n.Net.Dial(ctx, to)
		return err
	})
	return conn, err
}

// startMembers starts n members on the host of the seed, and returns them with their sorted names.
func (s *site) startMembers(n int) (members []*library.Agent, names []string) {
	for i := range n {
		cfg, tr := library.Default(fmt.Sprintf("m%03d", i)), hostTransport{host: s.seed}
		testutil.Require(s.t, s.seed.Do(func() (err error) {
			tr.Net, err = transport.Listen(transport.Config{
				Bind: netip.AddrPortFrom(netip.MustParseAddr(s.seed.Addr), uint16(library.DefaultPort+i)),
			})
			return err
		}))
		cfg.Transport = tr
		a, err := library.Start(cfg)
		testutil.Require(s.t, err)
		s.t.Cleanup(func() { _ = a.Shutdown() })
		_, err = a.JoinRetry(s.t.Context(), []string{s.seed.Addr + ":7946"}, 0, library.RetryAttempts(3))
		testutil.Require(s.t, err)
		members, names = append(members, a), append(names, a.Name())
	}
	return members, names
}

func TestFirstProgramIsFitForProduction(t *testing.T) {
	t.Parallel()
	program := buildFirstProgram(t)
	story := func(name string, test func(t *testing.T, s *site)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newSite(t, program))
		})
	}
	// Several instances take turns by chance, which can take minutes. Package agent tests that on
	// virtual time.
	story("SeedLeavesAndRestarts", func(t *testing.T, s *site) {
		seed, web1 := s.start(s.seed, "seed"), s.start(s.NewHost(), "web1")
		web1.awaitList("seed", "web1")
		seed.stop()
		web1.awaitList("web1")
		web1.awaitLog("EventMemberLeave: seed")
		s.start(s.seed, "seed").awaitList("seed", "web1")
		web1.awaitList("seed", "web1")
	})
	story("RestartedSeedFindsTheOtherSeed", func(t *testing.T, s *site) {
		seed := s.start(s.seed, "seed")
		seed.awaitList("seed")
		other := s.start(s.seed2, "seed2")
		seed.awaitList("seed", "seed2")
		seed.stop()
		other.awaitList("seed2")
		seed = s.start(s.seed, "seed")
		seed.awaitList("seed", "seed2")
		if lists := seed.lists.String(); strings.Contains(lists, "[seed]") {
			t.Errorf("the seed has listed only itself:\n%s", lists)
		}
	})
	story("SIGTERMGivesLeft", func(t *testing.T, s *site) {
		seed, web1 := s.startSeed(), s.start(s.NewHost(), "web1")
		web1.awaitList("seed", "web1")
		web1.stop()
		seed.AwaitLog(t, "EventMemberLeave: web1")
		if left := seed.MustRun(t, "members", "-status=left"); !strings.HasPrefix(left, "web1 ") {
			t.Errorf("got the left members %q, want web1", left)
		}
	})
	story("SIGTERMEndsTheWaitForASeed", func(t *testing.T, s *site) {
		web1 := s.start(s.NewHost(), "web1")
		web1.awaitLog("connection refused")
		web1.stop()
		testutil.Want(t, "lists before a join", web1.lists.String(), "")
	})
	story("ListsHundredMembers", func(t *testing.T, s *site) {
		_, names := s.startMembers(100)
		s.start(s.NewHost(), "web1").awaitList(append(names, "web1")...)
	})
	story("SecondInstanceWithItsNameFails", func(t *testing.T, s *site) {
		voters, names := s.startMembers(2)
		first, names := s.start(s.NewHost(), "web1"), append(names, "web1")
		first.awaitList(names...)
		testutil.Eventually(t, "both voters know web1", func() bool {
			return len(voters[0].Members()) == 3 && len(voters[1].Members()) == 3
		})
		second := s.start(s.NewHost(), "web1")
		status, err := second.Wait(process.Timeout)
		if status != 1 || !strings.HasSuffix(second.log.String(), library.ErrNameConflict.Error()+"\n") {
			t.Errorf("got exit status %d and %v, want 1 and the reason:\n%s", status, err, &second.log)
		}
		first.awaitList(names...)
		first.stop()
	})
}
