//go:build real

package main

import (
	"debug/elf"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
)

const root = "../../../.."

// run runs a program and returns its output. It fails the test if the program fails.
func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	r, err := process.Run(cmd)
	if err != nil || r.Status != 0 {
		t.Fatalf("%v: %v, exit status %d\n%s\n%s", cmd.Args, err, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// built returns the absolute path of the only file in bin that matches a pattern.
func built(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(root, "bin", pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("files bin/%s: got %v, %v, want one; run make check-release", pattern, found, err)
	}
	path, err := filepath.Abs(found[0])
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// imageConfig is what container runtimes read from an image.
type imageConfig struct {
	Architecture string `json:"architecture"`
	Config       struct {
		User       string
		Entrypoint []string
		Cmd        []string
		StopSignal string
	} `json:"config"`
}

func TestImageHasBothArchitecturesInBothFormats(t *testing.T) {
	archive := built(t, "serf_*.oci.tar")
	tag := strings.NewReplacer("serf_", "", ".oci.tar", "", "+", "-").Replace(filepath.Base(archive))
	copied := "oci:" + t.TempDir() + ":" + tag // stands for a registry
	run(t, exec.Command("skopeo", "copy", "--all", "oci-archive:"+archive, copied))
	for architecture, want := range map[string]struct {
		dockerName string
		machine    elf.Machine
	}{"amd64": {"serf:" + tag, elf.EM_X86_64}, "arm64": {"serf:" + tag + "-arm64", elf.EM_AARCH64}} {
		for _, image := range []string{copied, "docker-archive:" + archive + ":" + want.dockerName} {
			c := unpackImage(t, image, architecture) // compares all hashes
			if c.config.Architecture != architecture || c.config.Config.User != "65532:65532" || c.config.Config.StopSignal != "SIGINT" {
				t.Errorf("configuration of %s for %s: got %+v", image, architecture, c.config)
			}
			program, err := elf.Open(c.root + "/usr/bin/serf")
			if err != nil {
				t.Fatal(err)
			}
			defer program.Close()
			if program.Machine != want.machine {
				t.Errorf("program of %s for %s: got %v", image, architecture, program.Machine)
			}
		}
	}
}

func TestImagesAreReproducible(t *testing.T) {
	image := built(t, "serf_*.oci.tar")
	before, err := os.ReadFile(image)
	if err != nil {
		t.Fatal(err)
	}
	run(t, exec.Command("make", "-C", root, "oci"))
	after, err := os.ReadFile(image)
	if err != nil || string(before) != string(after) {
		t.Errorf("the second build differs from the first one: %v", err)
	}
}

// container is an unpacked image.
//
// The tests do not need a container engine. They read the archive with skopeo and umoci and
// validate the manifests against the Kubernetes schemas. They also start the image in network
// namespaces with each example's settings, run its health check and replace the key.
type container struct {
	root   string
	config imageConfig
}

func unpack(t *testing.T) container {
	t.Helper()
	return unpackImage(t, "oci-archive:"+built(t, "serf_*.oci.tar"), runtime.GOARCH)
}

func unpackImage(t *testing.T, image, architecture string) container {
	t.Helper()
	dir := t.TempDir()
	run(t, exec.Command("skopeo", "--override-arch="+architecture, "copy", image, "oci:"+dir+"/image:test"))
	run(t, exec.Command("umoci", "unpack", "--image", dir+"/image:test", dir+"/bundle"))
	// The user of the agent needs access to the files.
	for _, path := range []string{dir, filepath.Dir(dir), filepath.Join(dir, "bundle")} {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	c := container{root: filepath.Join(dir, "bundle", "rootfs")}
	if err := json.Unmarshal([]byte(run(t, exec.Command("skopeo", "inspect", "--config", "oci:"+dir+"/image:test"))), &c.config); err != nil {
		t.Fatal(err)
	}
	return c
}

// agent prepares the agent as a container runtime does, with an environment only. Its network is
// the namespace called network.
func (c container) agent(network string, environment []string) *process.Agent {
	command := slices.Concat(c.config.Config.Entrypoint, c.config.Config.Cmd)
	return &process.Agent{
		Node: network, Path: command[0], Args: command[1:],
		Wrapper: []string{"ip", "netns", "exec", network, "chroot", "--userspec=" + c.config.Config.User, c.root},
		Prepare: func(cmd *exec.Cmd) { cmd.Env = append(slices.Clip(environment), "PATH="+os.Getenv("PATH")) },
	}
}

// start starts an agent with the name and the address ip.
func (c container) start(t *testing.T, network, ip string, environment ...string) *process.Agent {
	t.Helper()
	a := c.agent(network, append(environment, "SERF_AGENT_NODE_NAME="+ip, "SERF_AGENT_BIND="+ip, "SERF_AGENT_RPC_ADDR="+ip))
	a.Node, a.RPC = ip, ip+":7373"
	launch(t, a)
	return a
}

// launch starts a and waits until it is ready.
func launch(t *testing.T, a *process.Agent) {
	t.Helper()
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Kill)
	if err := a.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestContainersFindEachOtherByName starts five agents whose common name has all their addresses.
func TestContainersFindEachOtherByName(t *testing.T) {
	network := newNamespace(t)
	c := unpack(t)
	addresses := []string{"127.0.0.11", "127.0.0.12", "127.0.0.13", "127.0.0.14", "127.0.0.15"}
	hosts := filepath.Join(t.TempDir(), "hosts")
	for path, content := range map[string]string{
		hosts:                                    strings.Join(addresses, " serf\n") + " serf\n",
		filepath.Join(c.root, "etc/resolv.conf"): "nameserver 127.0.0.1\n",
	} {
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	dnsmasq, err := process.Start(exec.Command("ip", "netns", "exec", network, "dnsmasq", "--no-daemon", "--conf-file=/dev/null",
		"--no-resolv", "--no-hosts", "--addn-hosts="+hosts, "--user=root", "--pid-file", "--listen-address=127.0.0.1", "--bind-interfaces"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dnsmasq.Kill)

	var agents []*process.Agent
	for _, ip := range addresses {
		agents = append(agents, c.start(t, network, ip, "SERF_AGENT_RETRY_JOIN=dns+serf", "SERF_AGENT_RETRY_INTERVAL=1s"))
	}
	for _, a := range agents {
		if err := a.AwaitMembers(t.Context(), len(agents), time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	if status, err := agents[0].Stop(syscall.SIGINT, time.Minute); status != 0 || err != nil {
		t.Errorf("after the stop signal of the image: got exit status %d, %v, want 0", status, err)
	}
	if members := run(t, agents[1].Command(t.Context(), "members", "-status=left")); !strings.HasPrefix(members, addresses[0]) {
		t.Errorf("members that have left: got %q, want %s", members, addresses[0])
	}
}
