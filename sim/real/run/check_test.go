//go:build real

package run

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// awaitCheck waits until serf info shows a state that matches pattern for a check.
func (s *site) awaitCheck(a *process.Agent, name, pattern string) {
	s.t.Helper()
	s.awaitOutput(a, "info", `(?m)^\t`+name+" = "+pattern+"$")
}

func (s *site) awaitOutput(a *process.Agent, command, pattern string) {
	s.t.Helper()
	process.Eventually(s.t, pattern+" in serf "+command, func() error {
		if out := a.MustRun(s.t, command); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}

// publicServer redirects to HTTPS, requires its host name there, and has an application that is
// dead while the file "dead" exists.
const publicServer = `daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
  uwsgi_temp_path temp; scgi_temp_path temp;
  server { listen 192.168.7.2:80; return 301 https://www.example.com$request_uri; }
  server { listen 192.168.7.2:443 ssl default_server; ssl_reject_handshake on; }
  server {
    listen 192.168.7.2:443 ssl; server_name www.example.com;
    ssl_certificate cert; ssl_certificate_key key;
    if (-f DIR/dead) { return 502; }
    return 200;
  }
  server { listen 127.0.0.1:8080; return 204; }
}`

func TestChecksReachNginxBehindNAT(t *testing.T) {
	t.Parallel()
	network := process.NewNetwork(t)
	s := newSite(t, network.NewCluster())
	router := network.NewHost()
	host := router.NewInner()
	s.tool("openssl", args("req -x509 -newkey ed25519 -nodes -subj /CN=www.example.com -keyout key -out cert")...)
	s.write("nginx.conf", strings.ReplaceAll(publicServer, "DIR", s.dir))
	command := append(host.Wrapper(), "nginx", "-e", "stderr", "-p", s.dir, "-c", "nginx.conf")
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	nginx, err := process.Start(cmd)
	testutil.Require(t, err)
	t.Cleanup(nginx.Kill)

	flags := []string{"-advertise=" + router.Addr, "-check-interval=1s"}
	for name, how := range map[string]string{
		"tcp": "tcp", "path": "/healthz", "plain": "http://www.example.com/healthz", "tls": "https://www.example.com/healthz",
		"other": "https://other.example.com/healthz", "app": "http://localhost:8080/healthz", "nat": "http://" + router.Addr + "/",
	} {
		flags = append(flags, "-tag=port_"+name+"=80", "-check="+name+"="+how)
	}
	a := host.NewAgent(process.Ours, "web1", flags...)
	a.MustStart(t)
	for name, want := range map[string]string{
		"tcp": "up", "path": "up", "tls": "up", "app": "up", "other": "down: no TLS handshake: .*",
		"plain": "down: status 301, redirect to https://www.example.com/healthz", "nat": "down: status 301, .*",
	} {
		s.awaitCheck(a, name, want)
	}
	s.write("dead", "")
	s.awaitCheck(a, "tls", "down: status 502")
	if n := strings.Count(a.Log(), "[WARN] agent: Check 'path' passes with a redirect to https://www.example.com/healthz"); n != 1 {
		t.Errorf("got %d warnings about the redirect, want 1:\n%s", n, a.Log())
	}
}

func TestHungServiceDoesNotDelayItsAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	defer hung.Close()
	other := s.Start(1, process.Ours)[0]
	a := s.Start(1, process.Ours, "-check-interval=1h", "-tag=port_http=80", "-check=http=http://"+hung.Addr().String(),
		"-tag=port_slow=81", "-check=slow=exec:"+s.script("slow", untilReleased))[0]
	s.awaitOutput(other, "members", "n2 .* alive +down_http=80,down_slow=81\n")
	s.awaitCheck(a, "http", "down: no result after 1s")
	s.release()
	s.awaitOutput(other, "members", "n2 .* alive +down_http=80,port_slow=81\n")
}

func TestDrainedServiceLeavesDNSWithoutAnAlert(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	subnet := process.LoopbackSubnet(t)
	free, err := process.FreeAddresses(subnet+".1", 1)
	testutil.Require(t, err)
	a := s.Start(1, process.Ours, "-http-addr="+free[0], "-dns-addr="+subnet+".1:7353", "-tags-file="+s.path("tags"), "-check-interval=1s",
		"-check=web.eu=exec:test ! -e "+s.path("stopped"))[0]
	theirs := s.Start(1, process.Theirs)[0]
	want := func(isListed bool) {
		t.Helper()
		s.await(fmt.Sprint("DNS, targets and metrics have the service: ", isListed), func() bool {
			srv, err := exec.Command("dig", "+short", "-p7353", "@"+subnet+".1", "_web.eu._tcp.serf.internal", "SRV").Output()
			return err == nil && strings.Contains(string(srv), " 80 n1.") == isListed &&
				strings.Contains(s.request(http.MethodGet, "http://"+free[0]+"/v1/targets?service=web.eu"), ":80") == isListed &&
				strings.Contains(s.request(http.MethodGet, "http://"+free[0]+"/metrics"), "\nserf_check_up{") == isListed
		})
	}
	a.MustRun(t, "tags", "-set=port_web.eu=80")
	want(true)
	a.MustRun(t, "tags", "-set=drain_web.eu=disk")
	s.write("stopped", "")
	s.awaitCheck(a, "web.eu", `drained: disk \(down: exit status 1\)`)
	s.awaitOutput(theirs, "members", "n1 .*down_web.eu=80")
	want(false)

	a.Kill()
	testutil.Require(t, os.Remove(s.path("stopped")))
	s.Join(a)
	s.AwaitAgreement()
	s.awaitCheck(a, "web.eu", `drained: disk \(up\)`)
	want(false)
	a.MustRun(t, "tags", "-delete=drain_web.eu")
	want(true)
}

func TestHungDeployRaisesTheAlertOfItsService(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
	testutil.Require(t, err)
	a := s.Start(1, process.Ours, "-http-addr="+free[0], "-tag=port_http=80", "-check-interval=1s",
		"-check=http=exec:test ! -e "+s.path("stopped"),
		"-event-handler=query:deploy="+s.script("deploy", "touch "+s.path("stopped")+"\n"+untilReleased))[0]
	_, _, wait := s.background("-node=n1", "-drain=1ms", "deploy")
	s.awaitCheck(a, "http", `.*\(down: exit status 1\)`)
	s.wantLines(s.request(http.MethodGet, "http://"+free[0]+"/metrics"), `serf_check_up\{check="http"\} 0`)
	s.release()
	wait(0)
}
