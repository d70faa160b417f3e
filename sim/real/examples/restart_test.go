//go:build real

package examples

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) { process.Suite{Parallel: 8, Isolated: true}.Main(m.Run) }

// hostAddr is the address that the manual gives the host of its reader.
const hostAddr = "10.0.0.5"

// peerAddr is the address of the member that this host joins in the manual.
const peerAddr = "10.0.0.2"

// createInputs creates the files that the manual tells users to create. A new one belongs here.
const createInputs = `
umask 077
mkdir -p etc/serf/conf etc/serf-key var/lib/serf usr/lib/serf run/serf run/secrets tmp bin
ln -s "$0" bin/serf
"$0" keygen | tee etc/serf/gossip.key etc/serf-key/gossip.key >run/secrets/gossip_key
cd etc/serf
echo 10.0.0.2 >seeds
echo 0123456789abcdef0123456789abcdef >token
echo "event ci $(cat token)" >tokens
ssh-keygen -q -t ed25519 -N '' -f alice.key
echo "alice $(cat alice.key.pub)" >allowed_signers
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=serf -keyout rpc.key -out rpc.crt
`

// releaseBase has the settings that a signed handler expects from earlier steps on its page.
const releaseBase = `{"checks": ["http=tcp"],
"allowed_signers_file": "/etc/serf/allowed_signers", "release_file": "/var/lib/serf/releases.json"}`

// host has a network of its own, and a folder in place of the root.
type host struct {
	*process.Host
	t   *testing.T
	dir string
}

func newHost(t *testing.T, inputs string) *host {
	dir, err := os.MkdirTemp("", "example") // t.TempDir is too long for sockets
	testutil.Require(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testutil.Require(t, exec.Command("cp", "-a", inputs+"/.", dir).Run())
	h := &host{process.NewHost(t), t, dir}
	h.IP("link add eth0 type veth peer name eth1", "addr add "+hostAddr+"/24 dev eth0", "link set eth0 up", "link set eth1 up")
	return h
}

// relocate moves the paths in text to the folder of h. The folder of Windows is a -config-dir, too.
func (h *host) relocate(text string) string {
	pairs := []string{`C:\\ProgramData\\Serf\\`, h.dir + "/etc/serf/"}
	for _, prefix := range []string{"/etc/", "/var/", "/run/", "/tmp/", "/opt/", "/usr/lib/serf", "/usr/local/"} {
		pairs = append(pairs, prefix, h.dir+prefix)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// command returns a line of the shell that runs in /etc/serf, so that relative paths lead there.
func (h *host) command(line string) *exec.Cmd {
	cmd := exec.Command(h.Wrapper()[0], append(h.Wrapper()[1:], "sh", "-c", "i=1; exec env "+h.relocate(line))...)
	cmd.Dir, cmd.Env = h.dir+"/etc/serf", append(os.Environ(), "PATH="+h.dir+"/bin:"+os.Getenv("PATH"))
	return cmd
}

// agent is an agent that reports to the test as to a service manager.
type agent struct {
	*process.Process
	t             *testing.T
	output        process.Output
	notifications net.PacketConn
}

func (h *host) start(line string) *agent {
	socket, err := os.MkdirTemp(h.dir, "")
	testutil.Require(h.t, err)
	a := &agent{t: h.t}
	a.notifications, err = net.ListenPacket("unixgram", socket+"/notify")
	testutil.Require(h.t, err)
	cmd := h.command(line)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, "NOTIFY_SOCKET="+socket+"/notify"), &a.output, &a.output
	a.Process, err = process.Start(cmd)
	testutil.Require(h.t, err)
	h.t.Cleanup(func() { a.Kill(); _ = a.notifications.Close() })
	a.awaitReady()
	return a
}

// awaitReady waits for the end of a start or reload.
func (a *agent) awaitReady() {
	buffer := make([]byte, 4096)
	for deadline := time.Now().Add(process.Timeout); a.Running() && time.Now().Before(deadline); {
		_ = a.notifications.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if n, _, _ := a.notifications.ReadFrom(buffer); strings.Contains(string(buffer[:n]), "READY=1") {
			return
		}
	}
	a.t.Fatalf("the agent is not ready:\n%s", &a.output)
}

func (a *agent) reloadAndStop() {
	testutil.Require(a.t, a.Signal(syscall.SIGHUP))
	a.awaitReady()
	status, err := a.Stop(os.Interrupt, process.Timeout)
	output := a.output.String()
	if status != 0 || err != nil || !strings.Contains(output, "Reloading configuration") ||
		strings.Contains(output, "==> Failed") || strings.Contains(output, "need a restart") {
		a.t.Fatalf("got exit status %d and %v, want a reload and a graceful leave:\n%s", status, err, output)
	}
}

func TestExamplesSurviveReloadAndRestart(t *testing.T) {
	defaults, err := os.ReadFile(root + "cmd/serf/dist/defaults.json")
	testutil.Require(t, err)
	create := exec.Command("sh", "-ec", createInputs, process.Ours)
	create.Dir = t.TempDir()
	if output, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	for _, e := range findExamples(t) {
		t.Run(e.page, func(t *testing.T) {
			t.Parallel()
			t.Log(e.command, e.config)
			h := newHost(t, create.Dir)
			testutil.WriteFile(t, h.dir+"/usr/lib/serf/defaults.json", h.relocate(string(defaults)))
			if e.config != "" {
				testutil.WriteFile(t, h.dir+"/etc/serf/example.json", h.relocate(e.config))
			}
			hasEarlierSteps := e.page == "docs/deploy.md" || e.page == "docs/tutorial.md" ||
				e.page == "docs/applications.md"
			isSigned := strings.Contains(e.config, `"release:`) || strings.Contains(e.config, `"run:`)
			if hasEarlierSteps && isSigned {
				testutil.WriteFile(t, h.dir+"/etc/serf/base.json", h.relocate(releaseBase))
			}
			if strings.Contains(e.command, " -join="+peerAddr) {
				h.IP("addr add " + peerAddr + "/24 dev eth0")
				h.start("serf agent -node=peer -rpc-addr=127.0.0.2 -bind=" + peerAddr)
			}
			first := h.start(e.command)
			if strings.Contains(e.config, "tags_file") { // only a change creates it
				testutil.Require(t, h.command("serf tags -set a=b").Run())
			}
			first.reloadAndStop()
			h.start(e.command).reloadAndStop()
		})
	}
}
