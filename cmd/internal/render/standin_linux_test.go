//go:build real

package render

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestNginxServesAnEmptyUpstreamWithAnInclude(t *testing.T) {
	_, err := exec.LookPath("nginx")
	testutil.SkipIfHostLacks(t, err)
	// Retries are off, so a request for the stand-in would fail.
	const config = `daemon off; master_process off; pid pid; events {}
http {
  ` + nginxFiles + `
  upstream api { {{range service "api"}}server {{.HostPort}};{{end}} include included; }
  server { listen %s; location / { proxy_pass http://api; proxy_next_upstream off; } }
  server { listen %s; return 200; }
}
# ` + nodes
	for name, c := range map[string]struct {
		included string
		status   int
	}{
		"settings": {"keepalive 16; # %s", http.StatusBadGateway},
		"server":   {"server %s;", http.StatusOK},
		"backup":   {"server %s backup;", http.StatusOK},
		"hash":     {"hash $request_uri; server %s;", http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 2)
			testutil.Require(t, err)
			front, back := free[0], free[1]
			testutil.WriteFile(t, s.path("included"), fmt.Sprintf(c.included, back))
			s.addAPI(fmt.Sprintf(config, front, back))
			s.start()
			s.awaitLog("the template gets an empty list")
			testutil.Eventually(t, "the file has the upstream", func() bool {
				content, _ := os.ReadFile(s.options.Out)
				return upstream.Match(content)
			})
			startNginx(t, s.options.Out)
			testutil.Eventually(t, "nginx serves", func() bool { return httpStatus("http://"+back) != 0 })
			for i := range 8 {
				testutil.Want(t, "status", httpStatus(fmt.Sprintf("http://%s/%d", front, i)), c.status)
			}
		})
	}
}

// startNginx checks a configuration, and runs nginx with it until the test ends.
func startNginx(t *testing.T, config string) {
	args := []string{"-e", "stderr", "-p", filepath.Dir(config), "-c", config}
	if output, err := exec.Command("nginx", append(args, "-t")...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	cmd := exec.Command("nginx", args...)
	testutil.Require(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGKILL)
		_ = cmd.Wait()
	})
}

// httpStatus returns the status of a GET request, or 0.
func httpStatus(url string) int {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}
