//go:build real

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// These tests start agents with the settings of the examples, as a container runtime would.

var namespaces atomic.Int64

// newNamespace returns a network namespace with only a loopback interface.
func newNamespace(t *testing.T) string {
	t.Helper()
	name := fmt.Sprintf("serf-example-%d-%d", os.Getpid(), namespaces.Add(1))
	run(t, exec.Command("ip", "netns", "add", name))
	t.Cleanup(func() { run(t, exec.Command("ip", "netns", "delete", name)) })
	shellIn(t, name, "ip link set lo up")
	return name
}

func shellIn(t *testing.T, namespace, script string) string {
	t.Helper()
	return run(t, exec.Command("ip", "netns", "exec", namespace, "sh", "-ec", script))
}

// pod is a container with a network namespace.
type pod struct {
	*process.Agent
	name, ip, namespace string
	keyFile             string // the secret, as a path on this host
	output              *process.Output
}

// startPods starts two containers in one network, with the key at keyPath. The name "serf" has
// their addresses. environment returns the variables of a pod.
func startPods(t *testing.T, keyPath string, environment func(pod) []string) []pod {
	t.Helper()
	pods := []pod{{name: "serf-0", ip: "10.93.0.1", namespace: newNamespace(t)}, {name: "serf-1", ip: "10.93.0.2", namespace: newNamespace(t)}}
	shellIn(t, pods[0].namespace, "ip link add eth0 type veth peer name eth0 netns "+pods[1].namespace)
	install := func(path, content string) {
		cmd := exec.Command("install", "-D", "-m0400", "-o65532", "/dev/stdin", path)
		cmd.Stdin = strings.NewReader(content)
		run(t, cmd)
	}
	key := ""
	for i, p := range pods {
		c := unpack(t)
		shellIn(t, p.namespace, "ip addr add "+p.ip+"/24 dev eth0; ip link set eth0 up")
		if key == "" {
			key = run(t, exec.Command("chroot", c.root, "/usr/bin/serf", "keygen"))
		}
		p.keyFile = c.root + keyPath
		install(p.keyFile, key)
		install(c.root+"/etc/hosts", "10.93.0.1 serf\n10.93.0.2 serf\n")
		p.output = new(process.Output)
		p.Agent = c.agent(p.namespace, environment(p))
		// The host name is the default of the node name.
		p.Wrapper = append([]string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, p.name}, p.Wrapper...)
		p.Output = p.output
		launch(t, p.Agent)
		pods[i] = p
	}
	return pods
}

// exec runs a command in the container, with its environment, and returns the output.
func (p pod) exec(t *testing.T, command ...string) string {
	t.Helper()
	return run(t, p.command(command...))
}

func (p pod) command(command ...string) *exec.Cmd {
	cmd := exec.Command(p.Wrapper[0], slices.Concat(p.Wrapper[1:], command)...)
	p.Prepare(cmd)
	return cmd
}

// checkRotation replaces the key as the manual describes for a tool, docker or kubectl. The second
// pod restarts before and after its secret has changed. healthy runs the health check of a pod.
func checkRotation(t *testing.T, pods []pod, tool string, healthy func(pod) bool) {
	t.Helper()
	awaitHealth := func(p pod, want bool) {
		t.Helper()
		if !process.Poll(time.Minute, 100*time.Millisecond, func() bool { return healthy(p) == want }) {
			t.Fatalf("%s is healthy: got %t, want %t\n%s", p.name, !want, want, p.output)
		}
	}
	restart := func(p pod) {
		t.Helper()
		if _, err := p.Stop(syscall.SIGINT, time.Minute); err != nil {
			t.Fatal(err)
		}
		launch(t, p.Agent)
	}
	for _, p := range pods {
		testutil.Eventually(t, "both are members", func() bool { return strings.Count(p.exec(t, "serf", "members"), "alive") == 2 })
		awaitHealth(p, true)
	}
	step := regexp.MustCompile(`(?m)^` + tool + ` .* (serf keys .*) <new.key &&$`).FindStringSubmatch(readExample(t, examples+"/../keys.md"))
	if step == nil {
		t.Fatalf("the manual has no rotation with %s", tool)
	}
	key, rotate := pods[0].exec(t, "serf", "keygen"), pods[0].command(strings.Fields(step[1])...)
	rotate.Stdin = strings.NewReader(key)
	run(t, rotate)

	restart(pods[1])
	testutil.Eventually(t, "the pod with the old key is rejected", func() bool {
		return strings.Contains(pods[1].exec(t, "serf", "info"), "rejected\n")
	})
	if healthy(pods[1]) {
		t.Error("the pod with the old key is healthy")
	}
	for _, p := range pods {
		testutil.WriteFile(t, p.keyFile, key)
	}
	restart(pods[1])
	for _, p := range pods {
		awaitHealth(p, true)
	}
}

// wantStatus requests url from the network of p.
func (p pod) wantStatus(t *testing.T, url, want string) {
	t.Helper()
	got := ""
	if !process.Poll(time.Minute, 100*time.Millisecond, func() bool {
		got = shellIn(t, p.namespace, "curl -s --noproxy '*' -o /dev/null -w '%{http_code}' --resolve serf-0.serf:7380:10.93.0.1 "+url+" || :")
		return got != "503" // not ready yet
	}) || got != want {
		t.Errorf("%s from %s: got status %s, want %s", url, p.name, got, want)
	}
}

// checkCluster checks what all examples claim, and stops the first pod.
func checkCluster(t *testing.T, pods []pod) {
	t.Helper()
	await := func(p pod, status string) {
		pattern, members := regexp.MustCompile(`(?m)^serf-0 +10\.93\.0\.1:7946 +`+status+`\s+serf-1 +10\.93\.0\.2:7946 +alive`), ""
		if !process.Poll(time.Minute, 100*time.Millisecond, func() bool {
			members = p.exec(t, "serf", "members")
			return pattern.MatchString(members)
		}) {
			t.Fatalf("members of %s: got %q, want serf-0 %s\n%s", p.name, members, status, p.output)
		}
	}
	for _, p := range pods {
		await(p, "alive")
		if got := p.exec(t, "serf", "agent", "-validate"); strings.Contains(got, "Warning") || !strings.Contains(p.output.String(), "Encrypted: true") {
			t.Errorf("%s has warnings or no key:\n%s\n%s", p.name, got, p.output)
		}
	}
	if status, err := pods[0].Stop(syscall.SIGTERM, time.Minute); status != 0 || err != nil {
		t.Errorf("after SIGTERM: got exit status %d, %v, want 0", status, err)
	}
	await(pods[1], "left")
}

// decodeExample decodes the last document of a YAML file.
func decodeExample(t *testing.T, name string, to any) {
	t.Helper()
	cmd := exec.Command("python3", "-c", "import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin))[-1], sys.stdout)")
	cmd.Stdin = strings.NewReader(readExample(t, filepath.Join(examples, name)))
	if err := json.Unmarshal([]byte(run(t, cmd)), to); err != nil {
		t.Fatal(err)
	}
}

func TestComposeExampleFormsHealthyCluster(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]struct {
			Environment map[string]string
			Secrets     []string
			Healthcheck struct{ Test []string }
		}
	}
	decodeExample(t, "compose.yaml", &file)
	service := file.Services["serf"]
	pods := startPods(t, "/run/secrets/"+service.Secrets[0], func(p pod) (list []string) {
		for name, value := range service.Environment {
			list = append(list, name+"="+value)
		}
		if p.name == "serf-1" { // the health check must follow these settings
			list = append(list, "SERF_AGENT_RPC_ADDR=0.0.0.0:7000", "SERF_AGENT_RPC_AUTH_FILE=/run/secrets/"+service.Secrets[0])
		}
		return list
	})
	checkRotation(t, pods, "docker", func(p pod) bool { return p.command(service.Healthcheck.Test[1:]...).Run() == nil })
	checkCluster(t, pods)
}

// probe is a health check of Kubernetes.
type probe struct {
	HTTPGet struct {
		Host, Path string
		Port       int
	}
}

func (pr probe) url(p pod) string {
	return fmt.Sprintf("http://%s:%d%s", cmp.Or(pr.HTTPGet.Host, p.ip), pr.HTTPGet.Port, pr.HTTPGet.Path)
}

// startWorkload starts the pods of a Kubernetes example, probes them, and replaces their key.
func startWorkload(t *testing.T, name string) []pod {
	t.Helper()
	var file struct {
		Spec struct {
			Template struct {
				Spec struct {
					Containers []struct {
						Env []struct {
							Name, Value string
							ValueFrom   struct{ FieldRef struct{ FieldPath string } }
						}
						VolumeMounts                  []struct{ MountPath string }
						ReadinessProbe, LivenessProbe probe
					}
				}
			}
		}
	}
	decodeExample(t, name, &file)
	c := file.Spec.Template.Spec.Containers[0]
	pods := startPods(t, c.VolumeMounts[0].MountPath+"/gossip.key", func(p pod) (list []string) {
		fields := map[string]string{"metadata.name": p.name, "spec.nodeName": p.name, "status.hostIP": p.ip}
		var references []string
		for _, v := range c.Env {
			value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
			list, references = append(list, v.Name+"="+value), append(references, "$("+v.Name+")", value)
		}
		return list
	})
	for _, p := range pods {
		for _, probe := range []probe{c.ReadinessProbe, c.LivenessProbe} {
			p.wantStatus(t, probe.url(p), "200")
		}
		p.wantStatus(t, "http://127.0.0.1:7380/metrics", "200")
		p.wantStatus(t, "http://127.0.0.1:7380/v1/members", "401")
	}
	checkRotation(t, pods, "kubectl", func(p pod) bool {
		return exec.Command("ip", "netns", "exec", p.namespace, "curl", "-sf", "--noproxy", "*", c.ReadinessProbe.url(p)).Run() == nil
	})
	return pods
}

func TestStatefulSetExampleServesOtherPods(t *testing.T) {
	t.Parallel()
	pods := startWorkload(t, "kubernetes-statefulset.yaml")
	for path, status := range map[string]string{"/metrics": "200", "/readyz": "200", "/livez": "200", "/v1/members": "401", "/v1/events": "401"} {
		pods[1].wantStatus(t, "http://serf-0.serf:7380"+path, status)
	}
	checkCluster(t, pods)
}

func TestDaemonSetExampleKeepsRPCFromNode(t *testing.T) {
	t.Parallel()
	pods := startWorkload(t, "kubernetes.yaml")
	if got := strings.Fields(shellIn(t, pods[0].namespace, "ss -Hltn | awk '{print $4}' | sort")); !slices.Equal(got, []string{"10.93.0.1:7946", "127.0.0.1:7380"}) {
		t.Errorf("listeners on the node: got %q, want only gossip and HTTP", got)
	}
	checkCluster(t, pods)
}

// The base image is replaced by the shell and install of this host.
func TestDockerfileOfManualRunsHandlers(t *testing.T) {
	t.Parallel()
	image, c := unpack(t), unpack(t)
	run(t, exec.Command("sh", "-ec", `rm -r "$0"/*; mkdir -p "$0/usr/bin"
		cp --parents -L /bin/sh /usr/bin/install $(ldd /bin/sh /usr/bin/install | grep -o '/[^ ]*\.so[^ ]*' | sort -u) "$0"`, c.root))
	c.config = imageConfig{}
	_, dockerfile, _ := strings.Cut(readExample(t, examples+"/Dockerfile"), "\nFROM debian:stable-slim\n")
	for line := range strings.Lines(dockerfile) {
		var err error
		switch instruction, value, _ := strings.Cut(strings.TrimSpace(line), " "); instruction {
		case "COPY":
			words := strings.Fields(value)
			run(t, exec.Command("cp", image.root+words[1], c.root+words[2]))
		case "RUN":
			run(t, exec.Command("chroot", c.root, "/bin/sh", "-c", value))
		case "USER":
			c.config.Config.User = value
		case "STOPSIGNAL":
			c.config.Config.StopSignal = value
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(value), &c.config.Config.Entrypoint)
		case "CMD":
			err = json.Unmarshal([]byte(value), &c.config.Config.Cmd)
		default:
			t.Fatalf("unknown instruction %q", line)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !reflect.DeepEqual(c.config.Config, image.config.Config) {
		t.Fatalf("got %+v, want the settings of the image: %+v", c.config.Config, image.config.Config)
	}
	run(t, exec.Command("install", "-D", "-m0666", "/dev/null", c.root+"/dev/null"))
	a := c.start(t, newNamespace(t), "127.0.0.1", "SERF_AGENT_SNAPSHOT_PATH=/var/lib/serf/snapshot", "SERF_AGENT_EVENT_HANDLERS=query:up=echo yes")
	if got := run(t, a.Command(t.Context(), "query", "-timeout=30s", "up")); !strings.Contains(got, ": yes") {
		t.Errorf("query: got %q, want the output of the handler", got)
	}
	// The agent also runs if it cannot write this file.
	if _, err := os.Stat(c.root + "/var/lib/serf/snapshot"); err != nil {
		t.Errorf("got %v, want a snapshot", err)
	}
}

// Each line of the manual that starts an agent runs on a host of its own, after the lines that
// create its files.
func TestAgentsOfManualStartWithoutWarnings(t *testing.T) {
	t.Parallel()
	bin, dir := unpack(t).root+"/usr/bin", t.TempDir()
	var manual string
	for _, page := range []string{"install", "operations", "joining", "events", "http", "security"} {
		manual += strings.ReplaceAll(readExample(t, root+"/docs/"+page+".md"), "\\\n", "")
	}
	lines := regexp.MustCompile(`(?m)^(\(umask |serf keygen |openssl |(\w+=\S+ )*serf agent ).*`).FindAllString(manual, -1)
	relocate := strings.NewReplacer("/etc/serf", dir, "/var/lib/serf", dir)
	testutil.WriteFile(t, dir+"/seeds", "10.0.0.5\n") // Install creates it with sudo, which is not run here
	for i, m := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(manual, -1) {
		if !strings.Contains(m[1], `"event"`) { // the input of a handler
			testutil.WriteFile(t, fmt.Sprintf("%s/%d.json", dir, i), relocate.Replace(m[1]))
			lines = append(lines, fmt.Sprintf("serf agent -config-file=%d.json", i))
		}
	}
	if len(lines) < 10 {
		t.Fatalf("%d lines found, want at least 10: this test expects another format of the page", len(lines))
	}
	for _, line := range lines {
		namespace := newNamespace(t)
		shellIn(t, namespace, "ip link add eth0 type veth peer name eth1; ip addr add 10.0.0.5/24 dev eth0; ip link set eth0 up; ip link set eth1 up")
		setup := fmt.Sprintf("cd %s; PATH=%s:$PATH; mount -t tmpfs none /run; mkdir /run/serf; ", dir, bin)
		start := func(line string) *process.Agent {
			a := &process.Agent{Node: line, Path: "sh", Args: []string{"-ec", setup + "exec env " + line}, Wrapper: []string{"ip", "netns", "exec", namespace}}
			launch(t, a)
			return a
		}
		if !strings.Contains(line, "serf agent ") {
			shellIn(t, namespace, setup+strings.TrimSuffix(line, " &&"))
			continue
		}
		if got := shellIn(t, namespace, setup+strings.Replace(line, "serf agent ", "serf agent -validate ", 1)); strings.Contains(got, "Warning") {
			t.Errorf("%s:\n%s", line, got)
		}
		if strings.Contains(line, " -join=127.") {
			start("serf agent")
		}
		start(line).Kill()
	}
}
