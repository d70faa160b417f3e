//go:build real

package main

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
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
	root                string // the container's files, as a path on this host
	output              *process.Output
}

// workload describes the containers of an example.
type workload struct {
	names       []string // the host names, which are the default of the members' names
	keyPath     string   // where a container has the secret
	volume      string   // the directory that outlasts a container; "" if there is none
	environment func(pod) []string
}

// cluster has the running containers of a workload.
type cluster struct {
	workload
	pods   []pod
	secret string // the file on this host that the containers share
}

// start starts the containers with a new key.
func (w workload) start(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{workload: w, secret: t.TempDir() + "/gossip.key"}
	testutil.WriteFile(t, c.secret, base64.StdEncoding.EncodeToString([]byte(rand.Text()[:24])))
	testutil.Require(t, os.Chown(c.secret, 65532, 0))
	testutil.Require(t, os.Chmod(c.secret, 0o400))
	c.create(t, 1)
	return c
}

// create starts new containers in a new network, in which the name "serf" has their addresses. These
// begin with 10.93.0.first. A container takes over the volume of its predecessor.
func (c *cluster) create(t *testing.T, first int) {
	t.Helper()
	network, hosts := newNamespace(t), ""
	shellIn(t, network, "ip link add bridge0 up type bridge")
	pods := make([]pod, len(c.names))
	for i, name := range c.names {
		pods[i] = pod{name: name, ip: fmt.Sprint("10.93.0.", first+i), namespace: newNamespace(t)}
		hosts += pods[i].ip + " serf\n"
	}
	for i, p := range pods {
		shellIn(t, network, fmt.Sprintf("ip link add pod%d up master bridge0 type veth peer name eth0 netns %s", i, p.namespace))
		shellIn(t, p.namespace, "ip addr add "+p.ip+"/24 dev eth0; ip link set eth0 up")
		files := unpack(t)
		p.root = files.root
		run(t, exec.Command("install", "-d", filepath.Dir(p.root+c.keyPath)))
		testutil.Require(t, os.Link(c.secret, p.root+c.keyPath))
		testutil.Require(t, os.WriteFile(p.root+"/etc/hosts", []byte(hosts), 0o644))
		if c.pods != nil && c.volume != "" {
			run(t, exec.Command("cp", "-aT", c.pods[i].root+c.volume, p.root+c.volume))
		}
		p.output = new(process.Output)
		p.Agent = files.agent(p.namespace, c.environment(p))
		p.Wrapper = append([]string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, p.name}, p.Wrapper...)
		p.Output = p.output
		launch(t, p.Agent)
		pods[i] = p
	}
	c.pods = pods
	for _, p := range pods {
		p.awaitOutput(t, fmt.Sprintf(`^(.*\balive\b.*\n){%d}$`, len(pods)), "serf", "members", "-status=alive")
	}
}

// checkValuesSurvive sets a value, calls change, and then replaces all containers at the same time,
// as an upgrade does. The new ones have other addresses.
func (c *cluster) checkValuesSurvive(t *testing.T, change func()) {
	t.Helper()
	c.pods[0].exec(t, "serf", "values", "-set", "db.host=10.0.0.6")
	change()
	var stopping sync.WaitGroup
	for _, p := range c.pods {
		stopping.Go(func() {
			if _, err := p.Stop(syscall.SIGINT, time.Minute); err != nil {
				t.Error(err)
			}
		})
	}
	stopping.Wait()
	c.create(t, 11)
	for _, p := range c.pods {
		p.awaitOutput(t, `^10\.0\.0\.6\n$`, "serf", "values", "-get", "db.host")
	}
}

// awaitOutput repeats a command in the container until its output matches pattern.
func (p pod) awaitOutput(t *testing.T, pattern string, command ...string) {
	t.Helper()
	var got []byte
	if !process.Poll(time.Minute, 100*time.Millisecond, func() bool {
		got, _ = p.command(command...).CombinedOutput()
		return regexp.MustCompile(pattern).Match(got)
	}) {
		t.Fatalf("%s in %s: got %q, want %s\n%s", command, p.name, got, pattern, p.output)
	}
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
func (c *cluster) checkRotation(t *testing.T, tool string, healthy func(pod) bool) {
	t.Helper()
	pods := c.pods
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
	testutil.Require(t, os.WriteFile(c.secret, []byte(key), 0))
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
		const line = `%s +%s:7946 +%s\s+`
		p.awaitOutput(t, fmt.Sprintf("(?m)^"+line+line, pods[0].name, pods[0].ip, status, pods[1].name, pods[1].ip, "alive"), "serf", "members")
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

// composeExample returns the containers of compose.yaml and their health check.
func composeExample(t *testing.T) (w workload, healthCheck []string) {
	t.Helper()
	var file struct {
		Services map[string]struct {
			Hostname         string
			Environment      map[string]string
			Secrets, Volumes []string
			Networks         map[string]struct{ Aliases []string }
			Healthcheck      struct{ Test []string }
		}
	}
	decodeExample(t, "compose.yaml", &file)
	first := file.Services["serf1"]
	w.names = slices.Sorted(maps.Keys(file.Services))
	w.keyPath = "/run/secrets/" + first.Secrets[0]
	_, w.volume, _ = strings.Cut(first.Volumes[0], ":")
	for name, service := range file.Services {
		testutil.Want(t, "host name of "+name, service.Hostname, name)
		testutil.WantList(t, "volumes of "+name, service.Volumes, name+":"+w.volume)
		testutil.WantList(t, "aliases of "+name, service.Networks["default"].Aliases, "serf")
		testutil.WantEqual(t, "environment of "+name, service.Environment, first.Environment)
	}
	w.environment = func(p pod) (list []string) {
		for name, value := range first.Environment {
			list = append(list, name+"="+value)
		}
		if p.name == "serf2" { // the health check must follow these settings
			list = append(list, "SERF_AGENT_RPC_ADDR=0.0.0.0:7000", "SERF_AGENT_RPC_AUTH_FILE="+w.keyPath)
		}
		return list
	}
	return w, first.Healthcheck.Test[1:]
}

func TestComposeExampleKeepsValuesAndIsHealthy(t *testing.T) {
	t.Parallel()
	w, healthCheck := composeExample(t)
	c := w.start(t)
	c.checkValuesSurvive(t, func() {
		c.checkRotation(t, "docker", func(p pod) bool { return p.command(healthCheck...).Run() == nil })
	})
	checkCluster(t, c.pods)
}

func TestComposeLockOutReachesEveryAgent(t *testing.T) {
	t.Parallel()
	w, _ := composeExample(t)
	trusted := len(w.names)
	w.names = append(w.names, "web3")
	c := w.start(t)

	// This docker knows only "compose exec -T SERVICE COMMAND".
	script := `docker() { [ "$1 $2 $3" = "compose exec -T" ] && service=$4 && shift 4 && "in_$service" "$@"; }` + "\n"
	for _, p := range c.pods[:trusted] {
		cmd := p.command()
		script += fmt.Sprintf("in_%s() { env '%s' \"$@\"; }\n", p.name, strings.Join(slices.Concat(cmd.Env, cmd.Args), "' '"))
	}
	script += "in_serf1 serf keygen >new.key\n"
	for _, start := range []string{"sudo cp new.key gossip.key", "docker compose exec -T serf1 serf keys -switch"} {
		script += testutil.ManualExample(t, examples+"/../keys.md", start)
	}
	c.checkValuesSurvive(t, func() {
		steps := exec.Command("sh", "-ec", script)
		steps.Dir = filepath.Dir(c.secret)
		if got := run(t, steps); !strings.Contains(got, "Locked out and removed: web3\n") {
			t.Errorf("output of the steps: got %q, want only web3 to be locked out", got)
		}
		c.names, c.pods = c.names[:trusted], c.pods[:trusted]
	})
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
func startWorkload(t *testing.T, name string) *cluster {
	t.Helper()
	var file struct {
		Spec struct {
			VolumeClaimTemplates []struct{ Metadata struct{ Name string } }

			Template struct {
				Spec struct {
					Containers []struct {
						Env []struct {
							Name, Value string
							ValueFrom   struct{ FieldRef struct{ FieldPath string } }
						}
						VolumeMounts                  []struct{ Name, MountPath string }
						ReadinessProbe, LivenessProbe probe
					}
				}
			}
		}
	}
	decodeExample(t, name, &file)
	c := file.Spec.Template.Spec.Containers[0]
	w := workload{names: []string{"serf-0", "serf-1"}, keyPath: c.VolumeMounts[0].MountPath + "/gossip.key"}
	for _, mount := range c.VolumeMounts {
		if claims := file.Spec.VolumeClaimTemplates; len(claims) > 0 && claims[0].Metadata.Name == mount.Name {
			w.volume = mount.MountPath
		}
	}
	w.environment = func(p pod) (list []string) {
		fields := map[string]string{"metadata.name": p.name, "spec.nodeName": p.name, "status.hostIP": p.ip}
		var references []string
		for _, v := range c.Env {
			value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
			list, references = append(list, v.Name+"="+value), append(references, "$("+v.Name+")", value)
		}
		return list
	}
	started := w.start(t)
	for _, p := range started.pods {
		for _, probe := range []probe{c.ReadinessProbe, c.LivenessProbe} {
			p.wantStatus(t, probe.url(p), "200")
		}
		p.wantStatus(t, "http://127.0.0.1:7380/metrics", "200")
		p.wantStatus(t, "http://127.0.0.1:7380/v1/members", "401")
	}
	started.checkRotation(t, "kubectl", func(p pod) bool {
		return exec.Command("ip", "netns", "exec", p.namespace, "curl", "-sf", "--noproxy", "*", c.ReadinessProbe.url(p)).Run() == nil
	})
	return started
}

func TestStatefulSetExampleServesPodsAndKeepsValues(t *testing.T) {
	t.Parallel()
	c := startWorkload(t, "kubernetes-statefulset.yaml")
	for path, status := range map[string]string{"/metrics": "200", "/readyz": "200", "/livez": "200", "/v1/members": "401", "/v1/events": "401"} {
		c.pods[1].wantStatus(t, "http://serf-0.serf:7380"+path, status)
	}
	c.checkValuesSurvive(t, func() {})
	checkCluster(t, c.pods)
}

func TestDaemonSetExampleKeepsRPCFromNode(t *testing.T) {
	t.Parallel()
	pods := startWorkload(t, "kubernetes.yaml").pods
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
