//go:build real

package render

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/agent/shared/procgroup"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of the random histories of load balancers")
	histories = flag.Uint64("histories", 4, "number of these histories for each program")
)

// program is a way to run a load balancer. Its configuration is the file out, which makes it
// respond with its list, followed by the pipe gate. DIR is their directory.
type program struct{ template, command, reload string }

const (
	haproxyTemplate = `defaults
  mode http
  timeout client 1m
  timeout server 1m
  timeout connect 1m
frontend list
  bind DIR/socket
  http-request return status 200 content-type text/plain string "` + nodes + `"
backend web
{{- range service "http"}}
  server {{.ID}} {{.HostPort}} {{value "option" ""}}
{{- end}}
`
	// nginxFiles keeps nginx in the folder of its flag -p. As root, it would otherwise change the
	// owner of the folders in /var/lib/nginx, which the user's own nginx needs.
	nginxFiles = `access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
  uwsgi_temp_path temp; scgi_temp_path temp;`
	nginxTemplate = `pid DIR/pid;
events {}
http {
  ` + nginxFiles + `
  upstream web { {{range service "http"}}server {{.HostPort}} {{value "option" ""}}; {{end}}}
  server { listen 127.0.0.1:PORT; return 200 "` + nodes + `"; }
  include DIR/gate;
}
`
	haproxy = "haproxy -f out -f gate -p pid"
)

var programs = map[string]program{
	"HAProxy":                  {haproxyTemplate, haproxy + " -W -D", "kill -USR2 $(cat pid)"},
	"HAProxy as in its unit":   {haproxyTemplate, haproxy + " -W -D", haproxy + " -c -q && kill -USR2 $(cat pid)"},
	"HAProxy without a master": {haproxyTemplate, haproxy + " -D", haproxy + " -D -sf $(cat pid)"},
	"nginx":                    {nginxTemplate, "nginx -e stderr -p $PWD -c $PWD/out", "kill -HUP $(cat pid)"},
}

// balancer is a running program. A load that has read the list waits until the gate opens.
type balancer struct {
	*site
	program
	values           *mockValues
	network, address string
	opensAt          atomic.Pointer[time.Time]
}

func newBalancer(t *testing.T, p program) *balancer {
	_, err := exec.LookPath(strings.Fields(p.command)[0])
	testutil.SkipIfHostLacks(t, err)
	b := &balancer{program: p}
	b.site, b.values = newValuesSite(t, nodes)
	b.values.set(t)
	dir := testutil.ShortTempDir(t)
	b.options.Out = dir + "/out"
	b.network, b.address = "unix", b.path("socket")
	if p.template == nginxTemplate {
		free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
		testutil.Require(t, err)
		b.network, b.address = "tcp", free[0]
	}
	testutil.WriteFile(t, b.options.Template, strings.NewReplacer("DIR", dir, "127.0.0.1:PORT", b.address).Replace(p.template))
	testutil.Require(t, syscall.Mkfifo(b.path("gate"), 0o600))
	b.delayLoads(0)
	var gate sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	gate.Go(func() { b.serveGate(ctx) })
	t.Cleanup(func() {
		b.halt()
		cancel()
		gate.Wait()
	})

	stop := b.start()
	b.awaitStatus("(http: 3)")
	stop()
	b.options.PIDFile = b.path("pid")
	b.launch()
	b.setReload("flock -o job sh -c '" + p.reload + "'")
	return b
}

func (b *balancer) delayLoads(d time.Duration) { b.opensAt.Store(new(time.Now().Add(d))) }

func (b *balancer) serveGate(ctx context.Context) {
	for sleep(ctx, moment) {
		if time.Now().Before(*b.opensAt.Load()) {
			continue
		}
		if gate, err := os.OpenFile(b.path("gate"), os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
			gate.Close()
		}
	}
}

func (b *balancer) launch() {
	cmd := exec.Command("sh", "-c", b.command+" >>log 2>&1 || cat log")
	cmd.Dir = b.path("")
	if output, err := cmd.Output(); err != nil || len(output) > 0 {
		b.t.Fatalf("%s: %v\n%s", b.command, err, output)
	}
	testutil.Eventually(b.t, "the program serves", func() bool {
		p, _ := lookAt(b.options.PIDFile)
		return p.pid != 0 && b.served() != ""
	})
}

// halt ends the program, and waits until it has exited.
func (b *balancer) halt() {
	p, _ := lookAt(b.options.PIDFile)
	if p.pid == 0 {
		return
	}
	syscall.Kill(p.pid, syscall.SIGSTOP) // it must not start another child
	children, _ := procgroup.Children(p.pid)
	for _, pid := range append(children, p.pid) {
		syscall.Kill(pid, syscall.SIGKILL)
		testutil.Eventually(b.t, "the program exits", func() bool {
			isRunning, _ := inspect(pid)
			return !isRunning
		})
	}
	os.Remove(b.options.PIDFile)
}

// served returns the list that the program uses, or "".
func (b *balancer) served() string {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial(b.network, b.address) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: time.Second}
	response, err := client.Get("http://localhost/")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// lastList returns the servers that are not drained.
func (b *balancer) lastList() (list string) {
	for _, w := range []*web{&b.a, &b.b, &b.c} {
		if !w.isDrained.Load() {
			list += w.member.Name + " "
		}
	}
	return list
}

// awaitLastList waits until the command claims that the program has the present list, and checks
// that. The command is idle then, so a wrong list would stay.
func (b *balancer) awaitLastList() {
	b.t.Helper()
	want := b.lastList()
	testutil.Eventually(b.t, "the reload of "+want, func() bool {
		content, _ := os.ReadFile(b.options.Out)
		log := b.log.String()
		isReloaded := strings.LastIndex(log, "render: reloaded") > strings.LastIndex(log, "render: wrote")
		return strings.Contains(string(content), `"`+want+`"`) && isReloaded && strings.HasPrefix(b.status.Load().(string), "keeping")
	})
	testutil.Eventually(b.t, "the program serves "+want, func() bool { return b.served() == want })
}

func TestBalancersEndWithTheLastList(t *testing.T) {
	for name, p := range programs {
		for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				t.Parallel()
				newBalancer(t, p).play(rand.New(rand.NewPCG(seed, 0)))
			})
		}
	}
}

// play draws changes, typos in the template or a value, slow loads and restarts of either side. A
// slow load outlasts the wait for a new child about half of the time.
func (b *balancer) play(r *rand.Rand) {
	const childTimeout = 30 * moment
	b.timing.childTimeout = childTimeout
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	change := func() {
		w := []*web{&b.a, &b.b}[r.IntN(2)]
		w.isDrained.Store(!w.isDrained.Load())
	}
	good, err := os.ReadFile(b.options.Template)
	testutil.Require(b.t, err)
	stop := b.start()
	for round := range 3 {
		var hasTypo, hasBadValue bool
		for range 1 + r.IntN(5) {
			switch r.IntN(8) {
			case 0, 1, 2:
				b.delayLoads(upTo(2 * childTimeout))
			case 3, 4:
				stop()
				stop = b.start()
			case 5:
				if !hasTypo && !hasBadValue { // otherwise the program could start during a retry
					b.restart()
				}
			case 6:
				hasTypo = true
				b.edit(withTypo(good))
			case 7:
				hasBadValue = true
				b.values.set(b.t, fmt.Sprint("option=typo", round))
			}
			change()
			time.Sleep(upTo(childTimeout / 2))
		}
		b.delayLoads(upTo(childTimeout))
		if hasTypo {
			mark := fmt.Sprintln("# fixed in round", round)
			b.edit(string(good) + mark)
			testutil.Eventually(b.t, "the file has the fix", func() bool {
				content, _ := os.ReadFile(b.options.Out)
				return strings.Contains(string(content), mark)
			})
		}
		if hasBadValue {
			b.correctValue()
		}
		b.awaitLastList()
	}
}

// correctValue deletes a rejected value, after the servers have reached the program in spite of it.
func (b *balancer) correctValue() {
	b.awaitStatus("the reload failed with option=")
	testutil.Eventually(b.t, "the program serves the list without the value", func() bool { return b.served() == b.lastList() })
	b.values.set(b.t, "option=")
}

// restart restarts the program. As under a service manager, no reload command runs meanwhile.
func (b *balancer) restart() {
	job, err := os.OpenFile(b.path("job"), os.O_CREATE, 0o600)
	testutil.Require(b.t, err)
	defer job.Close()
	testutil.Require(b.t, syscall.Flock(int(job.Fd()), syscall.LOCK_EX))
	b.halt()
	b.launch()
}

func withTypo(template []byte) string {
	return strings.Replace(string(template), "{{.HostPort}}", "{{.HostPort}} typo", 1)
}

// awaitRestoration waits until the file is known to be rejected, and has no typo.
func (b *balancer) awaitRestoration() {
	b.t.Helper()
	b.awaitStatus(isRestored)
	testutil.Eventually(b.t, "the file has no typo", func() bool {
		content, _ := os.ReadFile(b.options.Out)
		return !strings.Contains(string(content), "typo")
	})
}

func TestBalancersStartAfterATypoAndAReboot(t *testing.T) {
	for name, p := range programs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBalancer(t, p)
			b.timing.childTimeout = 200 * moment
			good, err := os.ReadFile(b.options.Template)
			testutil.Require(t, err)
			stop := b.start()
			b.awaitLastList()
			b.edit(withTypo(good))
			b.awaitRestoration()
			b.a.isDrained.Store(true)
			b.awaitLog("(http: 2)")
			stop()
			b.halt()

			b.start()
			if !strings.Contains(p.reload, "-sf") { // otherwise the reload command starts the program
				b.awaitStatus("the template was rejected earlier")
				b.restart()
			}
			b.awaitRestoration()
			testutil.Eventually(t, "the program serves the old list", func() bool { return b.served() == "a b c " })
			b.edit(string(good))
			b.awaitLastList()
		})
	}
}

// On a new host, the command may start first. Its reloads then fail, but the file must stay.
func TestBalancersStartAfterTheFirstFailedReloads(t *testing.T) {
	for _, name := range []string{"HAProxy", "nginx"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBalancer(t, programs[name])
			b.halt()
			testutil.Require(t, os.Remove(b.options.Out))
			testutil.Require(t, os.Remove(statePath(b.options.Out)))
			b.setReload("test -e out || touch lacked; " + b.options.Reload)
			b.start()
			b.awaitStatus("cannot reload")
			b.restart()
			b.awaitLastList()
			_, err := os.Stat(b.path("lacked"))
			testutil.Want(t, "the file was never missing", os.IsNotExist(err), true)
		})
	}
}

// Caddy has no pid file.
func TestCaddyAcceptsTheFileAfterATypoWithADrain(t *testing.T) {
	_, err := exec.LookPath("caddy")
	testutil.SkipIfHostLacks(t, err)
	const template = "http://127.0.0.1:1 {\n respond \"" + nodes + "\"\n {{value \"directive\" \"\"}}\n}\n"
	// The command of a reload begins with this step, and so does a start.
	const adapt = "HOME=$PWD caddy adapt --adapter caddyfile --config out >adapted"
	s, values := newValuesSite(t, template)
	values.set(t)
	s.setReload(adapt + " && cp out loaded")
	s.timing.heldMin = time.Hour
	s.timing.rejectedMax = time.Hour
	stop := s.start()
	s.awaitLog("reloaded")

	s.a.isDrained.Store(true)
	values.set(t, "directive=typo")
	s.awaitStatus("the reload failed with directive=")
	s.b.isDrained.Store(true)
	const loaded = "http://127.0.0.1:1 {\n respond \"c \"\n \n}\n"
	// A stop before the reload has ended would rightly restore the text of an earlier one.
	testutil.Eventually(t, "the list of c alone is reloaded", func() bool {
		_, afterWrite, _ := strings.Cut(s.log.String(), "(http: 1)")
		return strings.Contains(afterWrite, "render: reloaded")
	})
	wantFile(t, s.path("loaded"), loaded)
	stop()

	s.b.isDrained.Store(false)
	testutil.WriteFile(t, s.options.Template, template+"typo {")
	stop = s.start()
	s.awaitStatus(isRestored)
	stop()
	wantFile(t, s.options.Out, loaded)
}

func TestHAProxyWithoutAMasterIsReloadedOncePerChange(t *testing.T) {
	b := newBalancer(t, programs["HAProxy without a master"])
	b.setReload("printf x >>runs; " + b.reload)
	b.start()
	b.awaitLastList()
	wantFile(t, b.path("runs"), "xx")
	b.a.isDrained.Store(true)
	b.awaitLastList()
	wantFile(t, b.path("runs"), "xxx")
}

func TestReloadWaitsForTheLoadOfAnotherProgram(t *testing.T) {
	b := newBalancer(t, programs["HAProxy"])
	b.start()
	b.awaitLastList()
	b.delayLoads(time.Hour)
	master, err := lookAt(b.options.PIDFile)
	testutil.Require(t, err)
	testutil.Require(t, syscall.Kill(master.pid, syscall.SIGUSR2))
	testutil.Eventually(t, "HAProxy has read the list, and waits at the gate", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", master.pid))
		return strings.Contains(string(status), "State:\tS") && !strings.Contains(string(status), "SigBlk:\t0000000000000000")
	})
	b.a.isDrained.Store(true)
	b.awaitStatus("(http: 2)")
	b.delayLoads(30 * moment)
	b.awaitLastList()
}

// The workers of a slow load must not be taken for those of the load that nginx begins afterwards.
func TestNginxIsSeenToLoad(t *testing.T) {
	b := newBalancer(t, programs["nginx"])
	isLoading := func() bool {
		p, _ := lookAt(b.options.PIDFile)
		return p.isLoading
	}
	testutil.Eventually(t, "nginx is idle", func() bool { return !isLoading() })
	b.delayLoads(time.Hour)
	master, err := lookAt(b.options.PIDFile)
	testutil.Require(t, err)
	testutil.Require(t, syscall.Kill(master.pid, syscall.SIGHUP))
	testutil.Eventually(t, "nginx is loading", isLoading)
}

func TestNginxAcceptsAServiceWithoutServers(t *testing.T) {
	_, err := exec.LookPath("nginx")
	testutil.SkipIfHostLacks(t, err)
	call, branch, _ := strings.Cut(emptyListAdvice("api"), " and ")
	call = call[strings.Index(call, "service"):]
	branch = regexp.MustCompile(`{{else}}server .*;`).FindString(branch)
	for name, upstream := range map[string]string{
		"fixed port": `{{range service "api"}}server {{.Address}}:80;{{end}}`,
		"name":       `{{range service "api"}}server {{.Node}}:{{.Port}};{{end}}`,
		"backup":     `least_conn; server 127.0.0.1:81 backup; {{range service "api"}}server {{.HostPort}};{{end}}`,
		"tag":        `{{range service "api"}}{{if .Tag "zone" ""}}server {{.HostPort}};{{end}}{{end}}`,
		"advice":     `{{range ` + call + `}}server {{.HostPort}};` + branch + `{{end}}`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.addAPI("pid " + s.path("pid") + "; events {} http { " + nginxFiles + " upstream api { " + upstream + " } } # " + nodes)
			s.start()
			testutil.Eventually(t, "the file has the upstream", func() bool {
				content, _ := os.ReadFile(s.options.Out)
				return strings.Contains(string(content), "upstream")
			})
			if output, err := exec.Command("nginx", "-t", "-e", "stderr", "-p", s.path(""), "-c", s.options.Out).CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, output)
			}
		})
	}
}
