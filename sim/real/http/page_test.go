//go:build real

package http

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

var screenshots = flag.String("screenshots", "", "write screenshots of the page to this directory")

// installScript installs nothing. It waits while the file NAME.waits exists, and fails if the file
// NAME.VERSION.fails does.
const installScript = `read version
while [ -e "$1.waits" ]; do sleep 0.1; done
test ! -e "$1.$version.fails"
`

// site has a load balancer with a page, a database, and three servers of the service http.
type site struct {
	*testing.T
	cluster *process.Cluster
	dir     string
	lb, db  *process.Agent
	web     []*process.Agent
	url     string
	tab     context.Context
}

// newSite starts the agents, and opens the page in tab.
func newSite(t *testing.T, tab context.Context) *site {
	s := &site{T: t, cluster: process.NewCluster(t), dir: t.TempDir(), tab: tab}
	run(t, "sh", "-ec", `cd "$0"; ssh-keygen -q -t ed25519 -N '' -f key; echo "ci $(cat key.pub)" >allowed`, s.dir)
	testutil.WriteFile(t, s.path("install"), installScript)
	addrs, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
	testutil.Require(t, err)
	s.url = "http://" + addrs[0]
	s.db = s.cluster.Add(process.Ours, "-node=db", "-snapshot="+s.path("db.snapshot"))
	s.lb = s.cluster.Add(process.Ours, "-node=lb", "-http-addr="+addrs[0])
	for _, name := range []string{"web1", "web2", "web3"} {
		s.web = append(s.web, s.cluster.Add(process.Ours, "-node="+name, "-tag=port_http=80", "-check=http=exec:true",
			"-event-handler=release:http=sh "+s.path("install")+" "+s.path(name),
			"-allowed-signers-file="+s.path("allowed"), "-release-file="+s.path(name+".json")))
	}
	s.cluster.Join(s.cluster.Agents...)
	s.cluster.AwaitAgreement()
	s.reload()
	s.shows("#service-list", "3 of 3 up")
	s.judges("ok", "All 5 members are alive.")
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) reload() { testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url))) }

// restart stops an agent as systemctl does, and starts it again.
func (s *site) restart(a *process.Agent) {
	s.stop(a)
	s.cluster.Join(a)
}

func (s *site) stop(a *process.Agent) {
	_, err := a.Stop(syscall.SIGINT, process.Timeout)
	testutil.Require(s, err)
}

// release starts a release, and returns a function that waits for its exit status.
func (s *site) release(version string, flags ...string) (wait func() int) {
	args := slices.Concat([]string{"-identity=" + s.path("key"), "-service=http", "-drain=1ms", "-healthy-for=0"}, flags, []string{version})
	cmd, output := s.db.Command(s.Context(), "release", args...), new(process.Output)
	cmd.Stdout, cmd.Stderr = output, output
	p, err := process.Start(cmd)
	testutil.Require(s, err)
	s.Cleanup(p.Kill)
	return func() int {
		status, err := p.Wait(process.Timeout)
		s.Logf("serf release %s:\n%s", version, output)
		testutil.Require(s, err)
		return status
	}
}

// shows waits until the visible text of an element matches a regular expression. Any white space
// in the text is one blank.
func (s *site) shows(selector, expr string) {
	s.Helper()
	script := fmt.Sprintf(`{ const e = document.querySelector(%q); e?.checkVisibility() ? e.innerText : "" }`, selector)
	process.Eventually(s, selector, func() error {
		text, err := chromedp.Run(s.tab, chromedp.Evaluate[string](script))
		if text = strings.Join(strings.Fields(text), " "); err == nil && !regexp.MustCompile(expr).MatchString(text) {
			return fmt.Errorf("got %q, want %q", text, expr)
		}
		return err
	})
}

// judges waits until the banner has a look and begins with text. Doctor and "serf watch" get their
// verdict over RPC, so that must be the same.
func (s *site) judges(look, text string) {
	s.Helper()
	s.shows("#banner."+look+" h1", "^"+regexp.QuoteMeta(text))
	if got := s.lb.MustRun(s, "info"); !strings.Contains(got, "verdict = "+look+"\n") || !strings.Contains(got, text) {
		s.Errorf("the agent's verdict over RPC is not %s, %q:\n%s", look, text, got)
	}
}

// finds requires a finding of doctor.
func (s *site) finds(expr string) {
	s.Helper()
	if got := s.lb.Run(s, "doctor", "-quick").Stdout; !regexp.MustCompile("(?m)^" + expr).MatchString(got) {
		s.Errorf("doctor has no finding %q:\n%s", expr, got)
	}
}

// shoot writes screenshots for manual inspection.
func (s *site) shoot() {
	if *screenshots == "" {
		return
	}
	for _, size := range [][2]int64{{390, 844}, {1360, 700}} {
		testutil.Require(s, chromedp.Do(s.tab, chromedp.EmulateViewport(size[0], size[1])))
		picture, err := chromedp.Run(s.tab, chromedp.CaptureScreenshot())
		testutil.Require(s, err)
		file := fmt.Sprintf("%s-%d.png", filepath.Base(s.Name()), size[0])
		testutil.Require(s, os.WriteFile(filepath.Join(*screenshots, file), picture, 0o600))
	}
}

func TestPageTellsTheWholeStory(t *testing.T) {
	testutil.NeedPrograms(t, "chromium", "ssh-keygen")
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.WindowSize(1360, 700))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	tab, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	defer cancel()
	tab, cancel = chromedp.NewContext(tab)
	defer cancel()
	for name, play := range map[string]func(*site){
		"restart":  restartWhileAMemberIsDead,
		"shutdown": shutDownAllServers,
		"outage":   releaseToAllAtOnce,
		"undo":     failOnTheLastServer,
		"progress": pauseARelease,
		"values":   setValues,
	} {
		t.Run(name, func(t *testing.T) { play(newSite(t, tab)) })
	}
}

func restartWhileAMemberIsDead(s *site) {
	const failed = "1 of 5 members has failed: web3"
	s.web[2].Kill()
	s.judges("bad", failed)
	s.db.AwaitLog(s, "EventMemberFailed: web3")
	s.stop(s.lb)
	s.shows("h1", "^No connection to this agent")
	s.cluster.Join(s.lb)
	for range 2 { // in the open page, and after a reload
		s.judges("bad", failed)
		s.shows("#counts", "4 alive 1 failed")
		s.shows("#service-list", "2 of 3 up, 1 failed")
		s.shows("#members", `failed web3 .*127\.\d+\.\d+\.\d+ port_http=80 \d+ s ago`)
		s.shoot()
		s.reload()
	}
	s.finds(`warn +peer +web3 `)
	testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url+"/#member=web3")))
	s.shows("#member", regexp.QuoteMeta(s.web[2].Bind)+".* serf doctor web3 .* serf force-leave web3")
}

func shutDownAllServers(s *site) {
	for _, web := range s.web {
		s.stop(web)
	}
	const text = "no alive member offers http: its servers have left: web1, web2, web3"
	for range 2 {
		s.judges("warn", "Needs attention: "+text)
		s.shows("#service-list", "http no server, 3 left the cluster")
		s.shows("#problems", "^! web1 ?, web2 ?, web3 "+text+"$")
		s.shoot()
		s.restart(s.lb)
	}
	s.finds("warn +service +" + text)

	for _, web := range s.web { // the service is retired
		s.db.MustRun(s, "force-leave", "-prune", web.Node)
	}
	s.judges("ok", "Both members are alive.")
	s.shows("#services", "^$")
}

func releaseToAllAtOnce(s *site) {
	for _, web := range s.web {
		testutil.WriteFile(s, s.path(web.Node+".waits"), "")
	}
	wait := s.release("v1", "-batch=100%", "-min-up=0")
	const text = "no alive member offers http: it is being deployed on web1, web2, web3"
	s.shows("#service-list", "0 of 3 up, 3 deploying")
	s.judges("warn", "Needs attention: "+text)
	s.finds("warn +service +" + text)
	s.shoot()
	for _, web := range s.web {
		testutil.Require(s, os.Remove(s.path(web.Node+".waits")))
	}
	testutil.Want(s, "the status", wait(), 0)
	s.judges("ok", "All 5 members are alive.")
}

func failOnTheLastServer(s *site) {
	testutil.Want(s, "the status of v1", s.release("v1")(), 0)
	testutil.WriteFile(s, s.path("web3.v2.fails"), "")
	testutil.Want(s, "the status of v2", s.release("v2")(), 2)
	const text = "the release of http v2 failed on web3"
	for _, then := range []func(){
		func() { s.shows("#events", "web1.* reverted to http v1") },
		s.reload,
		func() { s.restart(s.web[2]) },
		func() { s.restart(s.lb) },
	} {
		s.shows("#service-list", "3 of 3 up release: v1 on 3 v2 failed on web3$")
		s.judges("warn", "Needs attention: "+text)
		then()
	}
	s.shows("#service-list", "3 of 3 up release: v1 on 3 v2 failed on web3$")
	s.shows("#problems", "web3 "+text)
	s.finds("warn +release +" + text)
	s.shoot()

	testutil.Want(s, "the status of v1 again", s.release("v1")(), 0)
	s.shows("#service-list", "3 of 3 up release: v1 on 3$")
	s.judges("ok", "All 5 members are alive.")
}

func pauseARelease(s *site) {
	testutil.WriteFile(s, s.path("web2.waits"), "")
	wait := s.release("v1")
	const text = "http v1 is being released: 1 of 3 servers has it"
	s.shows("#service-list", "v1 is being installed on web2; 1 of 3 done")
	s.judges("ok", "All 5 members are alive, and "+text+".")
	s.finds("ok +release +" + text)
	s.shoot()
	testutil.Require(s, os.Remove(s.path("web2.waits")))
	testutil.Want(s, "the status", wait(), 0)

	// A server that waits for -healthy-for is up, and still part of the release.
	s.release("v2", "-healthy-for=5m")
	s.shows("#service-list", "3 of 3 up .*v2 is being installed on web1; 0 of 3 done")
	s.judges("ok", "All 5 members are alive, and http v2 is being released: 0 of 3 servers have it.")
}

func setValues(s *site) {
	s.shows("#values", "^$")
	s.db.Run(s, "values", "-set", "maintenance=<b>on</b>")
	const row = `maintenance <b>on</b> (\S+ )*on db \d+ s ago`
	s.shows("#value-list", row)
	s.web[0].Run(s, "values", "-set", "db.host=db2")
	s.reload()
	s.shows("#value-list", row)
	s.shows("#value-list", `db.host db2 (\S+ )*on web1 \d+ s ago`)
	s.shoot()
	s.db.Run(s, "values", "-delete", "maintenance")
	s.shows("#value-list tbody", `^db.host db2 [^<]*$`)
}
