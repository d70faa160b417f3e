//go:build real && linux

package compat

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// reading is a command or an HTTP path that changes nothing.
type reading struct {
	request string
	entries func(output string) []string
	// mayGrow allows new entries where scripts look up values by name.
	mayGrow bool
}

var readings = []reading{
	{"members", lines, false},
	{"members -detailed", lines, false},
	{"members -strict -status=alive -tag=role=web -columns=name,ip,tag:port_http", lines, false},
	{"members -format=json", jsonValues, true},
	{"tags -list", lines, false},
	{"tags -list -format=json", jsonValues, false},
	{"info", statNames, true},
	{"info -format=json", statNames, true},
	{"keys -list", lines, false},
	{"keys -list -format=json", jsonValues, true},
	{"reachability", lines, false},
	{"reachability -format=json", withoutNumbers, true},
	{"rtt n1", withoutNumbers, false},
	{"query uptime", lines, false},
	{"query -format=json uptime", jsonValues, true},
	{"run -all -dry-run uptime", runEntries, false},
	{"run -node=n1 -format=json uptime", statNames, true},
	{"doctor -quick -format=json", findings, true},
	{"/readyz", lines, false},
	{"/metrics", series, true},
	{"/v1/members", withoutNumbers, true},
	{"/v1/members?strict", withoutNumbers, true},
	{"/v1/targets?service=http", jsonValues, true},
}

// views has the functions that give the first agent of a new cluster each view.
var views = map[string]func(t *testing.T, c *process.Cluster){
	"joined": func(_ *testing.T, c *process.Cluster) {
		for _, a := range c.Agents {
			a.Args = append(a.Args, "-tolerated-pause=1m")
		}
		c.Join(c.Agents...)
		c.AwaitAgreement()
	},
	"joining": func(t *testing.T, c *process.Cluster) {
		c.Agents[0].MustStart(t, "-retry-join="+c.Agents[1].Bind)
	},
	"isolated": func(t *testing.T, c *process.Cluster) {
		c.Join(c.Agents...)
		c.AwaitAgreement()
		// A member that refuses connections causes no doubt, so these only fall silent.
		for _, a := range c.Agents[1:] {
			testutil.Require(t, a.Signal(syscall.SIGSTOP))
		}
		testutil.Require(t, c.Agents[0].AwaitMembers(t.Context(), 1, 3*process.Timeout))
	},
}

func TestReadingsKeepWorking(t *testing.T) {
	t.Parallel()
	for view := range views {
		t.Run(view, func(t *testing.T) {
			t.Parallel()
			oldAgent, newAgent := startObserver(t, released, view), startObserver(t, process.Ours, view)
			oldAgent.awaitView(t, view)
			newAgent.awaitView(t, view)
			for _, r := range readings {
				t.Run(strings.TrimPrefix(r.request, "/"), func(t *testing.T) {
					compareRepeatedly(t, func() (old, now result, err error) {
						old, now = oldAgent.read(t, r), newAgent.read(t, r)
						return old, now, r.compare(t, view, old, now)
					})
				})
			}
		})
	}
}

func (r reading) compare(t *testing.T, view string, old, now result) error {
	if view == "joined" && len(old.entries) == 0 {
		return fmt.Errorf("%s provides nothing to compare", *releaseCommit)
	}
	d := differenceOf(append(old.entries, old.status()), append(now.entries, now.status()))
	if r.mayGrow {
		d.added = nil
	}
	return d.check(t)
}

// observer is the agent that the readings ask.
type observer struct {
	*process.Agent
	httpAddr string
	// addresses matches the subnet and the gossip ports, which differ between two clusters.
	addresses *regexp.Regexp
}

func startObserver(t *testing.T, program, view string) observer {
	c := process.NewCluster(t)
	addresses := `\b127\.\d+\.\d+\b`
	for range 3 {
		a := c.Add(program, "-encrypt=MDEyMzQ1Njc4OWFiY2RlZg==", "-tag=role=web", "-tag=port_http=80",
			"-tag=port_api=81", "-check=api=exec:false", "-event-handler=query:uptime=echo up")
		_, port, err := net.SplitHostPort(a.Bind)
		testutil.Require(t, err)
		addresses += `|\b` + port + `\b`
	}
	free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
	testutil.Require(t, err)
	o := observer{c.Agents[0], free[0], regexp.MustCompile(addresses)}
	o.Args = append(o.Args, "-http-addr="+o.httpAddr)
	views[view](t, c)
	return o
}

func (o observer) awaitView(t *testing.T, view string) {
	process.Await(t, process.Timeout, time.Second, "view "+view, func() error {
		if info := o.MustRun(t, "info"); !strings.Contains(info, "state = "+view) {
			return fmt.Errorf("serf info prints:\n%s", info)
		}
		// A joining agent becomes ready after 30 s. Both programs must be past that moment.
		if view == "joining" && o.get(t, "/readyz").Status != http.StatusOK {
			return errors.New("not ready")
		}
		return nil
	})
}

// read returns the result of a reading. A failure has no entries, because its text may improve. Its
// status still counts: a script can rely on a command to fail with a doubtful view.
func (o observer) read(t *testing.T, r reading) (got result) {
	if strings.HasPrefix(r.request, "/") {
		got.Result = o.get(t, r.request)
	} else {
		words := strings.Fields(r.request)
		got.Result = o.Run(t, words[0], words[1:]...)
	}
	// Doctor exits with 1 when it has done its work and found a fault.
	if got.Status == 0 || got.Status == http.StatusOK || strings.HasPrefix(r.request, "doctor") {
		got.entries = r.entries(o.addresses.ReplaceAllString(timestamp.ReplaceAllString(got.Stdout, "TIME"), "1"))
	}
	if strings.HasPrefix(r.request, "info") {
		got.entries = o.withoutErrorCounters(t, got.entries)
	}
	return got
}

// withoutErrorCounters removes the names that "serf info" shows only after an error, such as a
// stall on a busy machine. The comparison of the metrics covers these counters.
func (o observer) withoutErrorCounters(t *testing.T, names []string) []string {
	metrics := o.get(t, "/metrics").Stdout
	return slices.DeleteFunc(names, func(name string) bool {
		name = name[strings.LastIndex(name, ".")+1:]
		counter := regexp.MustCompile(`serf_trouble_total\{kind="((http|rpc|handler)_)?` + regexp.QuoteMeta(name) + `"`)
		return name == "trouble:" || name == "requests_5xx" || counter.MatchString(metrics)
	})
}

func (o observer) get(t *testing.T, path string) process.Result {
	client := http.Client{Timeout: process.Timeout}
	response, err := client.Get("http://" + o.httpAddr + path)
	testutil.Require(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testutil.Require(t, err)
	return process.Result{Stdout: string(body), Status: response.StatusCode}
}
