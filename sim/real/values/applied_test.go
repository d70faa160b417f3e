//go:build real && linux

package values

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// nginxConfig responds with the value db.host, and rejects one that is not an address.
const nginxConfig = `daemon off; pid DIR/pid; error_log DIR/log; events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
  uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  include DIR/db.conf;
}`

// balancer is an agent with nginx and "serf render".
type balancer struct {
	*process.Agent
	dir, addr string
	render    *process.Process
	log       process.Output // of render
}

// startBalancers starts a writer and two load balancers that have loaded db.host=10.0.0.5.
func startBalancers(t testing.TB) (c *process.Cluster, writer *process.Agent, lbs []*balancer) {
	testutil.NeedPrograms(t, "nginx")
	c = process.NewCluster(t)
	writer = c.Add(process.Ours, "-snapshot="+t.TempDir()+"/snapshot")
	addrs, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 2)
	testutil.Require(t, err)
	for _, addr := range addrs {
		dir := t.TempDir()
		lbs = append(lbs, &balancer{Agent: c.Add(process.Ours, "-snapshot="+dir+"/snapshot"), dir: dir, addr: addr})
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	writer.MustRun(t, "values", "-set", "db.host=10.0.0.5", "-set", "motd=hello")
	for _, lb := range lbs {
		testutil.WriteFile(t, lb.dir+"/nginx.conf", strings.ReplaceAll(nginxConfig, "DIR", lb.dir))
		testutil.WriteFile(t, lb.dir+"/db.conf", "")
		testutil.WriteFile(t, lb.dir+"/template",
			`server { listen `+lb.addr+`; allow {{value "db.host"}}; return 200 {{value "db.host"}}; }`)
		nginx, err := process.Start(exec.Command("nginx", "-p", lb.dir, "-e", "log", "-c", "nginx.conf"))
		testutil.Require(t, err)
		t.Cleanup(func() { _, _ = nginx.Stop(syscall.SIGTERM, process.Timeout) })
		lb.startRender(t)
	}
	awaitApplied(t, writer)
	return c, writer, lbs
}

// startRender starts a command whose reloads touch the file "reloaded".
func (lb *balancer) startRender(t testing.TB) {
	reload := fmt.Sprintf("nginx -p %s -e log -c nginx.conf -s reload && touch %[1]s/reloaded", lb.dir)
	cmd := lb.Command(t.Context(), "render", "-template="+lb.dir+"/template", "-out="+lb.dir+"/db.conf",
		"-reload="+reload, "-pid-file="+lb.dir+"/pid")
	cmd.Stderr = &lb.log
	render, err := process.Start(cmd)
	testutil.Require(t, err)
	lb.render = render
	t.Cleanup(func() {
		render.Kill()
		if t.Failed() {
			t.Log(lb.log.String())
		}
	})
}

func awaitApplied(t testing.TB, a *process.Agent) {
	t.Helper()
	process.Eventually(t, "both load balancers have applied the values", func() error {
		if r := a.Run(t, "values", "-applied"); r.Status != 0 || r.Stdout != "Applied by: n2, n3\n" {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
}

// awaitServed waits because the old workers of nginx accept connections for a moment after a load.
func (lb *balancer) awaitServed(t *testing.T, want string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	process.Eventually(t, "the response of "+lb.Node, func() error {
		response, err := client.Get("http://" + lb.addr)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err != nil || string(body) != want {
			return fmt.Errorf("got %q, %v; want %q", body, err, want)
		}
		return nil
	})
}

func TestFailoverNamesEachBalancerThatLacksIt(t *testing.T) {
	t.Parallel()
	c, writer, lbs := startBalancers(t)
	want := func(flags string, status int, parts ...string) {
		t.Helper()
		r := writer.Run(t, "values", strings.Fields(flags)...)
		isMissing := func(part string) bool { return !strings.Contains(r.Stdout, part) }
		if r.Status != status || slices.ContainsFunc(parts, isMissing) {
			t.Fatalf("%s: got %+v, want status %d with %q", flags, r, status, parts)
		}
	}
	backup := t.TempDir() + "/backup"
	testutil.WriteFile(t, backup, writer.MustRun(t, "values", "-format=json"))

	stopped := lbs[1]
	stopped.render.Kill()
	_, err := stopped.Stop(syscall.SIGTERM, process.Timeout)
	testutil.Require(t, err)
	c.Join(stopped.Agent)
	c.AwaitAgreement()
	want("-applied -set db.host=10.0.0.6", 3, `db.host is now "10.0.0.6"; it was "10.0.0.5"`, "Applied by: n2\n",
		"Not applied by n3: "+stopped.dir+"/db.conf: serf render has not run since the agent started")
	lbs[0].awaitServed(t, "10.0.0.6")
	stopped.awaitServed(t, "10.0.0.5")
	stopped.startRender(t)
	awaitApplied(t, writer)
	stopped.awaitServed(t, "10.0.0.6")

	want("-wait=1m -set db.host=10.0.0.x", 0,
		"Not applied by n2: db.host in "+lbs[0].dir+"/db.conf: the reload failed\n", "Not applied by n3: ")
	want("-applied -wait=0 -set db.host=10.0.0.x", 3, `db.host is still "10.0.0.x"`)
	want("-applied -wait=1m -undo db.host", 0, `db.host is now "10.0.0.6"`, "Applied by: n2, n3\n")

	want("-delete motd", 0)
	want("-applied -import "+backup, 0, "Applied by: n2, n3\n",
		`db.host is now "10.0.0.5"; it was "10.0.0.6"`, `motd is now "hello"; it was not set`)
	for _, lb := range lbs {
		lb.awaitServed(t, "10.0.0.5")
	}
}

// BenchmarkApplied measures the time from the end of the last reload command until
// "serf values -applied -set" returns.
func BenchmarkApplied(b *testing.B) {
	_, writer, lbs := startBalancers(b)
	var delays []time.Duration
	for i := 0; b.Loop(); i++ {
		writer.MustRun(b, "values", "-applied", "-set", fmt.Sprint("db.host=10.0.1.", i%256))
		returned, delay := time.Now(), time.Hour
		for _, lb := range lbs {
			info, err := os.Stat(lb.dir + "/reloaded")
			testutil.Require(b, err)
			delay = min(delay, returned.Sub(info.ModTime()))
		}
		delays = append(delays, delay)
	}
	slices.Sort(delays)
	b.ReportMetric(float64(delays[len(delays)/2].Milliseconds()), "ms-median")
	b.ReportMetric(float64(delays[len(delays)-1].Milliseconds()), "ms-max")
	b.ReportMetric(0, "ns/op")
}
