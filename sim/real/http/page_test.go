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
	shots   int
	command *process.Process // of the last release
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

// restart stops an agent as systemctl does, and starts it again. It does not wait for the join, but
// after a restart of lb, the page no longer has the verdict of the previous run.
func (s *site) restart(a *process.Agent) {
	s.stop(a)
	if a == s.lb {
		s.shows("h1", "^No connection to this agent")
	}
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
	s.command = p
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

// evaluate returns the text that a JavaScript expression yields.
func (s *site) evaluate(script string) string {
	s.Helper()
	text, err := chromedp.Run(s.tab, chromedp.Evaluate[string](script))
	testutil.Require(s, err)
	return text
}

// lacks requires that an element does not contain text now.
func (s *site) lacks(selector, text string) {
	s.Helper()
	if got := s.evaluate(fmt.Sprintf("document.querySelector(%q).textContent", selector)); strings.Contains(got, text) {
		s.Errorf("%s contains %q: %q", selector, text, got)
	}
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
	s.shots++
	for _, size := range [][2]int64{{390, 844}, {1360, 700}} {
		testutil.Require(s, chromedp.Do(s.tab, chromedp.EmulateViewport(size[0], size[1])))
		picture, err := chromedp.Run(s.tab, chromedp.CaptureScreenshot())
		testutil.Require(s, err)
		file := fmt.Sprintf("%s-%d-%d.png", filepath.Base(s.Name()), s.shots, size[0])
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
		"long":     setLongValues,
		"received": restartAfterAChange,
		"killed":   killARelease,
		"unsaved":  setAValueWithoutASnapshot,
	} {
		t.Run(name, func(t *testing.T) { play(newSite(t, tab)) })
	}
}

func restartWhileAMemberIsDead(s *site) {
	const failed = "1 of 5 members has failed: web3"
	s.web[2].Kill()
	s.judges("bad", failed)
	s.db.AwaitLog(s, "EventMemberFailed: web3")
	s.restart(s.lb)
	s.shows("#problems", "cause not known here")
	s.shows("#events", "web3 failed") // from before the restart
	for range 2 {                     // in the open page, and after a reload
		s.judges("bad", failed)
		s.shows("#counts", "4 alive 1 failed")
		s.shows("#problems", `web3 cause not known here failed \d+ s ago`)
		s.shows("#service-list", "2 of 3 up, 1 failed")
		s.shows("#members", `failed web3 .*127\.\d+\.\d+\.\d+ port_http=80 \d+ s ago`)
		s.shoot()
		s.reload()
	}
	s.finds(`warn +peer +web3 `)
	testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url+"/#member=web3")))
	s.shows("#member", regexp.QuoteMeta(s.web[2].Bind)+".* serf doctor web3 .* serf force-leave web3")
	s.shows("#member", `Cause: not known here .* Failed since \S+, \d+ s ago`)
	s.lacks("#member-history", "changed")
	s.shoot()
}

func shutDownAllServers(s *site) {
	for _, web := range s.web {
		s.stop(web)
	}
	const text = "no alive member offers http: its servers have left: web1, web2, web3"
	for range 2 {
		s.judges("warn", "Needs attention: "+text)
		s.shows("#service-list", "http no server, 3 left the cluster")
		s.shows("#problems", "^! web1 ?, web2 ?, web3 "+text+" Next: .* serf force-leave -prune web1$")
		s.shoot()
		s.restart(s.lb)
	}
	s.judges("warn", "Needs attention: "+text)
	s.finds("warn +service +" + text)

	for _, web := range s.web { // the service is retired
		testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url+"/#member="+web.Node)))
		s.shows("#member", "its servers have left")
		s.shows("#member .command code", "^serf force-leave -prune "+web.Node+"$")
		s.shoot()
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
	s.judges("warn", "Needs attention: "+text)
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
	s.lacks("#service-list", "unfinished")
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

func setLongValues(s *site) {
	const url = "postgres://app@db_primary_production.internal.example.com:5432/shop"
	start := "  a    b " + strings.Repeat("x", 190) + "👩‍🔧"
	texts := map[string]string{"notice": start + strings.Repeat("y", 512-len(start)-5) + " END ", "blank": " ", "db.url": url}
	for name, text := range texts {
		s.db.Run(s, "values", "-set", name+"="+text)
		s.shows("#value-list", name)
	}
	s.shows("#events", regexp.QuoteMeta(url)+`" by (\S+ )*on db`)
	s.shows("#events", `x"… by (\S+ )*on db`)
	for _, width := range []int64{390, 1360} {
		testutil.Require(s, chromedp.Do(s.tab, chromedp.EmulateViewport(width, 844)))
		for name, text := range texts {
			// A browser copies the selection, in which CSS decides what becomes of spaces.
			got := s.evaluate(fmt.Sprintf(`{
				const row = [...document.querySelectorAll("#value-list tbody tr")].find((r) => r.cells[0].textContent === %q);
				getSelection().selectAllChildren(row.cells[1].firstChild);
				const text = getSelection().toString();
				getSelection().empty();
				text;
			}`, name))
			testutil.Want(s, "the copy of "+name, got, text)
		}
		testutil.Want(s, "elements that scroll sideways", s.evaluate(
			`[...document.querySelectorAll("html, #events, #values, #values td")].filter((e) => e.scrollWidth > e.clientWidth).join()`), "")
	}
	s.shoot()
}

func restartAfterAChange(s *site) {
	s.db.Run(s, "values", "-set", "maintenance=on")
	s.shows("#events", "Value maintenance")
	s.restart(s.lb)
	s.reload()
	s.shows("#value-list", "maintenance on")
	s.db.Run(s, "values", "-set", "db.host=db2")
	s.shows("#events", "Value db.host")
	s.lacks("#events", "maintenance")
}

func killARelease(s *site) {
	testutil.Want(s, "the status of v1", s.release("v1")(), 0)
	s.judges("ok", "All 5 members are alive.")
	s.shows("#service-list", "release: v1 on 3$")
	s.lacks("#events", "uncommitted_")
	testutil.WriteFile(s, s.path("web2.waits"), "")
	s.release("v2")
	s.shows("#service-list", "v2 is being installed on web2; 1 of 3 done")
	s.shows("#members", "web2 .*release_http=unfinished")
	s.command.Kill()
	testutil.Require(s, os.Remove(s.path("web2.waits")))
	s.shows("h1", "http v2 is not committed")
	s.shoot()
	const text = "http v2 is not committed, and serf release has ended or is not responding"
	s.judges("warn", "Needs attention: "+text)
	s.shows("#problems", text+".* Next: run serf release -list -service=http")
	s.shows("#events", "lost contact with the release of http v2, which is not committed")
	s.finds("warn +release +" + text)
	s.shoot()
	if got := s.db.Run(s, "release", "-list", "-service=http").Stdout; !strings.Contains(got, "v2  serving, not committed") {
		s.Errorf("the list disagrees with the page:\n%s", got)
	}
	testutil.Want(s, "the status of v2 again", s.release("v2")(), 0)
	s.judges("ok", "All 5 members are alive.")
}

func setAValueWithoutASnapshot(s *site) {
	s.db.Run(s, "values", "-set", "maintenance=on")
	const text = "this agent does not save values, because it has no snapshot"
	s.judges("warn", "Needs attention: lb: "+text)
	s.shows("#problems", "^! lb "+text+" Next: give the agent a snapshot_path")
	s.finds("warn +values +" + text)
	testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url+"/#member=lb")))
	s.shows("#member", text+" Next: give the agent a snapshot_path")
	s.shoot()
	testutil.Require(s, chromedp.Do(s.tab, chromedp.Navigate(s.url+"/#member=web1")))
	s.shows("#member", "http: up, port 80")
}
