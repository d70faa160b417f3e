//go:build real

package run

import (
	"encoding/json/v2"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// website is a site whose agents have snapshots and the HTTP API.
type website struct {
	*site
	urls         map[string]string       // of the HTTP API, by member
	applications map[string]net.Listener // by member
	releases     int
}

func newWebsite(t *testing.T) *website {
	w := &website{
		site: newSite(t, process.NewCluster(t)),
		urls: make(map[string]string), applications: make(map[string]net.Listener),
	}
	w.write("list.tmpl", `{{range service "http"}}{{.Node}} {{end}}`)
	return w
}

// addHost adds an agent that is not a server.
func (w *website) addHost(name string, flags ...string) *process.Agent {
	flags = append(flags, "-node="+name, "-snapshot="+w.path(name+".snapshot"), "-rejoin")
	a := w.Add(process.Ours, flags...)
	ip, _, _ := net.SplitHostPort(a.Bind)
	addrs, err := process.FreeAddresses(ip, 3)
	testutil.Require(w.t, err)
	for _, addr := range addrs {
		if addr != a.Bind && addr != a.RPC { // these are still free, too
			w.urls[name] = "http://" + addr
		}
	}
	a.Args = append(a.Args, "-http-addr="+strings.TrimPrefix(w.urls[name], "http://"))
	return a
}

// addWebServer adds an agent with a running application, and handlers for runs and releases.
func (w *website) addWebServer(name string) *process.Agent {
	a := w.addHost(name, w.signed("-tag=role=web", "-check=http=exec:true",
		"-release-file="+w.path(name+".json"), "-event-handler=release:http=true")...)
	ip, _, _ := net.SplitHostPort(a.Bind)
	application, err := net.Listen("tcp", net.JoinHostPort(ip, "18080"))
	testutil.Require(w.t, err)
	w.t.Cleanup(func() { _ = application.Close() })
	go func() { _ = http.Serve(application, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) }()
	w.applications[name] = application
	a.Args = append(a.Args, "-tag=port_http=18080")
	return a
}

// awaitServers waits until all running agents trust their views, and list n servers as up.
func (w *website) awaitServers(n int) {
	w.t.Helper()
	w.AwaitAgreement()
	for _, a := range w.Running() {
		w.await(fmt.Sprint(a.Node, " lists ", n, " servers"), func() bool {
			r := a.Run(w.t, "members", "-strict", "-status=alive", "-tag=port_http=.+", "-columns=name")
			return r.Status == 0 && len(args(r.Stdout)) == n
		})
	}
}

// cutPower kills the agents and their applications.
func (w *website) cutPower(agents ...*process.Agent) {
	for _, a := range agents {
		a.Kill()
		if application := w.applications[a.Node]; application != nil {
			testutil.Require(w.t, application.Close())
		}
	}
}

// restart stops an agent as its unit does, and starts it again.
func (w *website) restart(a *process.Agent) {
	_, err := a.Stop(syscall.SIGINT, process.Timeout)
	testutil.Require(w.t, err)
	w.Join(a)
}

// serf runs a command for the agent a, as the user of the site.
func (w *website) serf(a *process.Agent, command, words string) process.Result {
	w.t.Helper()
	cmd := a.Command(w.t.Context(), command, args(words)...)
	cmd.Dir = w.dir
	cmd.Env = w.env
	r, err := process.Run(cmd)
	testutil.Require(w.t, err)
	w.t.Logf("serf %s %s on %s: status %d\n%s%s", command, words, a.Node, r.Status, r.Stdout, r.Stderr)
	return r
}

func (w *website) releaseNext(a *process.Agent) process.Result {
	w.releases++
	return w.serf(a, "release", fmt.Sprint("-service=http -drain=1ms -healthy-for=0 -min-up=0 v", w.releases))
}

func (w *website) get(a *process.Agent, path string) []byte {
	w.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: process.Timeout}
	reply, err := client.Get(w.urls[a.Node] + path)
	testutil.Require(w.t, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	testutil.Require(w.t, err)
	w.t.Logf("GET %s on %s: %.300s", path, a.Node, body)
	return body
}

// answers has what each interface says about the dead server web3.
type answers struct {
	RunStatus, ReleaseStatus int
	ServerList               string
	Verdict                  string
	FailedMetric             string
	// These report whether the output names web3.
	RunNames, ReleaseNames, DoctorNames, VerdictNames bool
}

var (
	failedMetric   = regexp.MustCompile(`(?m)^serf_members\{status="failed"\} .*$`)
	doctorsWarning = regexp.MustCompile(`(?m)^warn +peer +web3 `)
)

func (w *website) answersOf(a *process.Agent) answers {
	w.t.Helper()
	var verdict struct {
		Result string `json:"result"`
		Text   string `json:"text"`
	}
	testutil.Require(w.t, json.Unmarshal(w.get(a, "/v1/verdict"), &verdict))
	doctor := w.serf(a, "doctor", "-quick")
	list := w.serf(a, "render", "-template=list.tmpl -check=http=tcp")
	run := w.serf(a, "run", "-tag=role=web sh true")
	release := w.releaseNext(a)
	w.awaitServers(2)
	return answers{
		RunStatus: run.Status, RunNames: strings.Contains(run.Stdout, "web3"),
		ReleaseStatus: release.Status, ReleaseNames: strings.Contains(release.Stdout, "web3"),
		ServerList:  strings.TrimSpace(list.Stdout),
		DoctorNames: doctorsWarning.MatchString(doctor.Stdout),
		Verdict:     verdict.Result, VerdictNames: strings.Contains(verdict.Text, "web3"),
		FailedMetric: string(failedMetric.Find(w.get(a, "/metrics"))),
	}
}

func TestDeadServerGivesTheSameAnswersAfterRestarts(t *testing.T) {
	t.Parallel()
	w := newWebsite(t)
	ci := w.addHost("ci")
	w.addWebServer("web1")
	w.addWebServer("web2")
	dead := w.addWebServer("web3")
	w.Join(w.Agents...)
	w.awaitServers(3)
	w.cutPower(dead)
	w.awaitServers(2)

	before := w.answersOf(ci)
	testutil.Want(t, "before the restarts", before, answers{
		RunStatus: 2, ReleaseStatus: 3, ServerList: "web1 web2", FailedMetric: `serf_members{status="failed"} 1`,
		Verdict:  "bad",
		RunNames: true, ReleaseNames: true, DoctorNames: true, VerdictNames: true,
	})
	for _, a := range w.Running() {
		w.restart(a)
		w.awaitServers(2)
	}
	testutil.Want(t, "after the restarts", w.answersOf(ci), before)
	later := w.addHost("later")
	w.Join(later)
	w.awaitServers(2)
	testutil.Want(t, "on a later host", w.answersOf(later), before)

	// The hints name the member, its time and the remedy, which must work for all hosts.
	const since = `hint: web3 has not been seen since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d .*`
	w.wantLines(w.releaseNext(later).Stderr, since, "hint: if web3 is gone for good, run serf force-leave .*-prune web3")
	w.wantLines(w.serf(later, "run", "-all sh true").Stderr, since, "hint: .* remove web3 with serf force-leave .*web3")
	later.MustRun(t, "force-leave", "-prune", "web3")
	w.await("a run on another host succeeds", func() bool { return w.serf(ci, "run", "-tag=role=web sh true").Status == 0 })
}

// No agent that is running at the end has seen the prune.
func TestHostThatWasOffDuringAPruneReleasesAtOnce(t *testing.T) {
	t.Parallel()
	w := newWebsite(t)
	servers := []*process.Agent{w.addWebServer("web1"), w.addWebServer("web2")}
	ci := w.addHost("ci")
	fleet := []*process.Agent{w.addWebServer("auto1"), w.addWebServer("auto2")}
	w.Join(w.Agents...)
	w.awaitServers(4)
	w.await("the snapshot has the fleet", func() bool { return strings.Count(w.read("ci.snapshot"), "alive: auto") >= 2 })
	_, err := ci.Stop(syscall.SIGINT, process.Timeout)
	testutil.Require(t, err)
	w.cutPower(fleet...)
	w.awaitServers(2)
	syscall.ForkLock.RLock() // a process that another test starts would keep the file open
	err = os.WriteFile(w.path("hosts"), []byte("#!/bin/sh\necho web1 web2 ci\n"), 0o755)
	syscall.ForkLock.RUnlock()
	testutil.Require(t, err)
	testutil.Want(t, "pruned", w.serf(servers[0], "prune", "./hosts").Stdout, "auto1\nauto2\n")
	for _, a := range servers {
		w.restart(a)
		w.awaitServers(2)
	}

	w.Join(ci)
	w.awaitServers(2)
	testutil.Want(t, "status of the run", w.serf(ci, "run", "-tag=role=web sh true").Status, 0)
	testutil.Want(t, "status of the release", w.releaseNext(ci).Status, 0)
	testutil.Want(t, "names a pruned host", strings.Contains(ci.MustRun(t, "info"), "auto"), false)
}

// Four hosts lose their power, and a fifth has left before. Only two come back.
func TestRunCountsHostsThatStayDownAfterAPowerCut(t *testing.T) {
	t.Parallel()
	w := newWebsite(t)
	back := []*process.Agent{w.addWebServer("web1"), w.addWebServer("web2")}
	w.addWebServer("web3")
	w.addHost("db1", w.signed()...)
	old := w.addWebServer("old")
	w.Join(w.Agents...)
	w.awaitServers(4)
	old.MustRun(t, "leave")
	for _, a := range back {
		w.await("the snapshot has the leave", func() bool { return strings.Contains(w.read(a.Node+".snapshot"), "# left: old") })
	}
	w.Stop()
	w.Join(back...)
	w.awaitServers(2)

	for flags, want := range map[string]string{
		"-all": "db1 web3", "-name=web.*": "web3", "-tag=role=web": "web3", "-service=http": "web3", "-node=web3": "web3",
		"-name=web[12]": "", "-node=web1": "", "-all -status=alive": "",
	} {
		r := w.serf(back[0], "run", flags+" sh true")
		var named []string
		if match := regexp.MustCompile(`(?m)^hint: (.+) (has|have) not been seen since`).FindStringSubmatch(r.Stderr); match != nil {
			named = strings.Split(match[1], ", ")
		}
		testutil.Want(t, flags+": absent members", strings.Join(named, " "), want)
		testutil.Want(t, flags+": fails", r.Status != 0, want != "")
	}

	// One printed command clears the lists of all hosts.
	remove := regexp.MustCompile(`(?m)serf force-leave (.*)$`).FindAllStringSubmatch(w.serf(back[0], "run", "-all sh true").Stderr, -1)
	if len(remove) != 1 {
		t.Fatalf("the hints have the commands %q, want one", remove)
	}
	back[0].MustRun(t, "force-leave", strings.Fields(remove[0][1])...)
	w.await("a run on another host succeeds", func() bool { return w.serf(back[1], "run", "-all sh true").Status == 0 })
}
