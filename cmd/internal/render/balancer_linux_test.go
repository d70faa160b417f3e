//go:build real

package render

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/agent/shared/file"
	"serf/agent/shared/procgroup"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// program is a way to run a load balancer. Its configuration is the file out, which makes it
// respond with its list and the value db. The files second and other follow, and then the pipe
// gate. DIR is their directory, and ADDRESS is where a file makes the program listen.
type program struct {
	template, second string // the templates of out, and of second if a test renders that
	command, reload  string
	test             string // fails if the program cannot start with the files
	option           string // a text that the program accepts for the value "option"
	lacksPIDFile     bool   // the command does not get -pid-file
}

const (
	haproxyTemplate = `global
  maxconn 64
  nbthread 1
defaults
  mode http
  timeout client 1m
  timeout server 1m
  timeout connect 1m
` + haproxySection
	haproxySection = `frontend list_NAME
  bind ADDRESS
  http-request return status 200 content-type text/plain string "` + nodes + `" hdr db {{value "db" "0"}} hdr pid %pid
backend web_NAME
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
  ` + nginxFiles + nginxSection + `
  include DIR/second;
  include DIR/other;
  include DIR/gate;
}
`
	nginxSection = `
  upstream web_NAME { {{range service "http"}}server {{.HostPort}} {{value "option" ""}}; {{end}}}
  server { listen ADDRESS; add_header db {{value "db" "0"}}; add_header pid $pid; return 200 "` + nodes + `"; }
`
	// Caddy reads no pipe, so its loads are never slow.
	caddyTemplate = `{
  admin unix/DIR/admin
  auto_https off
}
http://:1 {
  bind unix/ADDRESS
  header db {{value "db" "0"}}
  respond "` + nodes + `"
  {{value "option" ""}}
}
{{range service "http"}}# {{.HostPort}}
{{end}}import DIR/other
`
	haproxy = "haproxy -f out -f second -f other -f gate -p pid"
	nginx   = "nginx -e stderr -p $PWD -c $PWD/out"
	caddy   = "HOME=$PWD XDG_CONFIG_HOME=$PWD XDG_DATA_HOME=$PWD caddy"
	// caddyfile has the flags with which Caddy reads out.
	caddyfile = " --adapter caddyfile --config out"
)

func haproxyWith(flags, reload string) program {
	return program{
		template: haproxyTemplate, second: haproxySection, option: "disabled",
		command: haproxy + flags, reload: reload, test: haproxy + " -c",
	}
}

func nginxWith(reload string) program {
	return program{
		template: nginxTemplate, second: nginxSection, option: "down",
		command: nginx, reload: reload, test: nginx + " -t",
	}
}

func (p program) withoutPIDFile() program {
	p.lacksPIDFile = true
	return p
}

var programs = map[string]program{
	"HAProxy":                  haproxyWith(" -W -D", "kill -USR2 $(cat pid)"),
	"HAProxy as in its unit":   haproxyWith(" -W -D", haproxy+" -c -q && kill -USR2 $(cat pid)"),
	"HAProxy without a master": haproxyWith(" -D", haproxy+" -D -sf $(cat pid)"),
	"nginx":                    nginxWith("kill -HUP $(cat pid)"),
	"nginx as in its unit":     nginxWith(nginx + " -s reload"),
}

var caddyProgram = program{
	template: caddyTemplate, option: "templates", lacksPIDFile: true,
	command: caddy + " start --pidfile pid" + caddyfile,
	reload:  caddy + " reload --force" + caddyfile,
	test:    caddy + " adapt" + caddyfile,
}

// balancer is a file of a running program. A load that has read the list waits until the gate
// opens.
type balancer struct {
	*site
	program
	cluster          *site // has the agent and the servers
	values           *mockValues
	network, address string
	source           string // of the template without typos
	opensAt          atomic.Pointer[time.Time]
}

func newBalancer(t *testing.T, p program) *balancer {
	b := &balancer{program: p}
	testutil.NeedPrograms(t, b.name())
	b.site, b.values = newValuesSite(t, nodes)
	b.cluster = b.site
	b.values.set(t)
	b.options.Out = testutil.ShortTempDir(t) + "/out"
	testutil.WriteFile(t, b.path("second"), "")
	b.repairOtherSite()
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

	b.writeFirstFile(p.template)
	if !p.lacksPIDFile {
		b.options.PIDFile = b.path("pid")
	}
	b.launch()
	b.setReload(b.lockedReload())
	return b
}

// name returns the name of the program's executable.
func (p program) name() string {
	return regexp.MustCompile(`haproxy|nginx|caddy`).FindString(p.command)
}

// lockedReload returns the reload command, which waits for others as under a service manager.
func (p program) lockedReload() string { return "flock -o job sh -c '" + p.reload + "'" }

// writeFirstFile renders the template once, without a reload.
func (b *balancer) writeFirstFile(template string) {
	b.network, b.address = "unix", b.options.Out+".socket"
	if b.name() == "nginx" {
		free, err := process.FreeAddresses(process.LoopbackSubnet(b.t)+".1", 1)
		testutil.Require(b.t, err)
		b.network, b.address = "tcp", free[0]
	}
	name := filepath.Base(b.options.Out)
	b.source = strings.NewReplacer("DIR", b.path(""), "ADDRESS", b.address, "NAME", name).Replace(template)
	testutil.WriteFile(b.t, b.options.Template, b.source)
	stop := b.start()
	b.awaitStatus("(http: 3)")
	stop()
}

// addSecondFile returns another file of the same program, with a command of its own.
func (b *balancer) addSecondFile() *balancer {
	second := &balancer{site: newSite(b.t), program: b.program, cluster: b.site, values: b.values}
	second.options.Connect = b.options.Connect
	second.options.Out = b.path("second")
	second.writeFirstFile(b.second)
	second.options.PIDFile = b.options.PIDFile
	second.options.Reload = b.options.Reload
	second.timing = b.timing
	return second
}

func (b *balancer) breakOtherSite()  { b.replaceOtherSite("typo {\n") }
func (b *balancer) repairOtherSite() { b.replaceOtherSite("# another site\n") }

func (b *balancer) replaceOtherSite(text string) {
	testutil.Require(b.t, file.Replace(b.path("other"), []byte(text)))
}

// startError returns why the program could not start with the present files, or nil.
func (b *balancer) startError() error {
	cmd := exec.Command("sh", "-c", b.test)
	cmd.Dir = b.path("")
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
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
		p, _ := lookAt(b.path("pid"))
		return p.pid != 0 && b.served() != ""
	})
}

// halt ends the program, and waits until it has exited.
func (b *balancer) halt() {
	p, _ := lookAt(b.path("pid"))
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
	os.Remove(b.path("pid"))
}

// response is what the program serves for a file. It is zero if the program does not respond.
type response struct {
	list string
	db   int // the value with this name
	pid  int // of the worker; 0 for Caddy
}

func (b *balancer) request() (r response) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial(b.network, b.address) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: time.Second}
	reply, err := client.Get("http://localhost/")
	if err != nil {
		return r
	}
	defer reply.Body.Close()
	body, _ := io.ReadAll(reply.Body)
	r.list = string(body)
	r.db, _ = strconv.Atoi(reply.Header.Get("db"))
	r.pid, _ = strconv.Atoi(reply.Header.Get("pid"))
	return r
}

// served returns the list that the program uses, or "".
func (b *balancer) served() string { return b.request().list }

// awaitServed waits until the program uses the present servers, and db.
func (b *balancer) awaitServed(db int) {
	b.t.Helper()
	what := fmt.Sprintf("%s has loaded %q and db=%d", filepath.Base(b.options.Out), b.lastList(), db)
	testutil.Eventually(b.t, what, func() bool {
		r := b.request()
		return r.list == b.lastList() && r.db == db
	})
}

// hasInFile reports whether the file contains text.
func (b *balancer) hasInFile(text string) bool {
	content, _ := os.ReadFile(b.options.Out)
	return strings.Contains(string(content), text)
}

// lastList returns the servers that are not drained.
func (b *balancer) lastList() (list string) {
	for _, w := range []*web{&b.cluster.a, &b.cluster.b, &b.cluster.c} {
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
		log := b.log.String()
		isReloaded := strings.LastIndex(log, "render: reloaded") > strings.LastIndex(log, "render: wrote")
		return b.hasInFile(`"`+want+`"`) && isReloaded && strings.HasPrefix(b.status.Load().(string), "keeping")
	})
	testutil.Eventually(b.t, "the program serves "+want, func() bool { return b.served() == want })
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

func withTypo(template string) string {
	return strings.Replace(template, `{{value "option"`, `typo {{value "option"`, 1)
}

// awaitRestoration waits until the file is known to be rejected, and has no typo.
func (b *balancer) awaitRestoration() {
	b.t.Helper()
	b.awaitStatus(isRestored)
	testutil.Eventually(b.t, "the file has no typo", func() bool { return !b.hasInFile("typo") })
}

func TestBalancersStartAfterATypoAndAReboot(t *testing.T) {
	for name, p := range programs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBalancer(t, p)
			b.timing.childTimeout = 200 * moment
			stop := b.start()
			b.awaitLastList()
			b.edit(withTypo(b.source))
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
			b.edit(b.source)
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
