package daemon

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/render"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runtest"
	"serf/sim/testutil"
)

// This file has a website on virtual time. The agents, their checks, "serf render" and "serf
// release" are the real code. The applications, their queues and the load balancer are mocks.

const (
	sitePort, siteHealthPort, siteAPIPort = 8000, 8081, 9000

	// siteStep is the interval in which the queues change.
	siteStep = 100 * time.Millisecond
	// siteQueueMax is the wait at which visitors give up.
	siteQueueMax = 8 * time.Second
	// The loads, as a share of the capacity of all servers. One of two servers can carry siteQuiet.
	siteQuiet, sitePeak = 0.4, 1.2
	// siteHangAfter is how long the version "hangs-later" works. The next server has it by then.
	siteHangAfter = 22 * time.Second
)

// siteSetup is how a site is built. It is a column of the table.
type siteSetup struct {
	name            string
	agent, balancer string // their checks
	// redirects means that a proxy on each server redirects to HTTPS. It responds with status 502
	// while the application is not running.
	redirects bool
	isStrict  bool // other host names get status 400
	isDropped bool // a firewall drops the load balancer's packets to the health port
	isStatic  bool // the application serves the health page without its code or its queue
}

// siteSize has the number of servers, and that of the services in the load balancer's file.
type siteSize struct{ servers, services int }

func (s siteSize) hasAPI() bool { return s.services > 1 }

// siteQuirks are the properties of a site that only some situations need.
type siteQuirks struct {
	pageTime        time.Duration // of the health page without a queue
	failsCheck      bool          // only the check gets status 500, for the host name that it sends
	hasLogin        bool          // the health page redirects to a login
	hasLock         bool          // the check script fails if it is already running
	hasShortBacklog bool          // in a peak, most of the wait is that for the connection
	hasReload       bool          // a command passes the file to the load balancer
	front           frontPort
}

// frontPort is what the port for requests does with a check that belongs to the health port.
type frontPort int

const (
	frontServesPage frontPort = iota
	frontLacksPage            // the application responds with status 404, after its queue
	frontNeedsTLS             // a proxy responds to plain HTTP with status 400
	frontRedirects            // a proxy redirects all requests to port 443
)

type appState int

const (
	appWorks appState = iota
	appCrashed
	appHangs
	appFails     // with status 500
	appFailsLate // after a wait for its connection pool
	appLacksPage
)

// siteServer is a host with the application. matrixSite.mu guards it.
type siteServer struct {
	name     string
	index    int // among the members
	monitor  *check.Monitor
	isDead   bool
	state    appState
	version  string
	startsAt time.Time
	queue    time.Duration // the wait of a new request
	exited   chan struct{} // closed when the current process exits
	installs []string

	scripts        int           // check scripts that are running
	nextScriptTime time.Duration // added to the time of the next check script
}

func (a *siteServer) isRunning() bool { return a.state != appCrashed && !time.Now().Before(a.startsAt) }

func (a *siteServer) exit() {
	close(a.exited)
	a.exited = make(chan struct{})
	a.queue = 0
}

// capacity differs a little among the servers, so that their queues do not grow in step.
func (a *siteServer) capacity() float64 {
	capacity := 1 + 0.05*float64(a.index%3-1)
	if a.version == "fast" {
		return 2 * capacity
	}
	return capacity
}

// matrixSite has the load balancer as member 0, and the servers as the others.
type matrixSite struct {
	siteSetup
	siteSize
	siteQuirks
	*runtest.World
	t      *testing.T
	dir    string
	faults map[fault]faultDetails

	stopRender func()
	renderLog  siteLog

	mu       sync.Mutex
	all      []*siteServer // member i is all[i-1]
	pipes    *sitePipes    // of server
	server   *rpc.Server   // of the load balancer's agent
	load     float64
	isClosed bool
	brokeAt  time.Time // time limits count from here
	listed   []string  // as in the last moment
	history  []siteMoment
	cutOff   []string // the servers that an install has restarted with requests

	longestHang time.Duration // of the version "hangs-later", until the next install
}

// siteMoment is what the load balancer has used during one step.
type siteMoment struct {
	at          time.Time
	http, api   []string
	listsBroken bool
}

type siteLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *siteLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (s *matrixSite) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *matrixSite) path(name string) string { return filepath.Join(s.dir, name) }

func newMatrixSite(t *testing.T, setup siteSetup, size siteSize, quirks siteQuirks) *matrixSite {
	if quirks.hasReload {
		testutil.NeedPrograms(t, "sh")
	}
	s := &matrixSite{
		siteSetup: setup, siteSize: size, siteQuirks: quirks,
		t: t, dir: t.TempDir(), faults: map[fault]faultDetails{}, load: siteQuiet,
	}
	for i := 1; i <= s.servers; i++ {
		s.all = append(s.all, &siteServer{name: fmt.Sprint("n", i), index: i, version: "v1", exited: make(chan struct{})})
	}
	s.World = runtest.NewWorld(t, agenttest.Cluster(t, s.servers+1, s.configure))
	s.serveBalancer()
	for _, a := range s.all {
		s.serveReleases(a)
	}
	template := `{{range service "http"}}{{.Node}} {{end}}`
	if s.hasAPI() {
		template += `|{{range service "api"}}{{.Node}} {{end}}`
	}
	testutil.WriteFile(t, s.path("template"), template)
	s.Pass(3 * time.Second)
	s.startRender()
	go s.balance()
	return s
}

func (s *matrixSite) close() {
	s.change(func() { s.isClosed = true })
	s.stopRender()
	s.server.Close()
	for i := range s.Hosts {
		s.Crash(i)
	}
	for _, a := range s.all {
		a.monitor.Close()
	}
	time.Sleep(time.Minute) // for the requests in progress
}

func (s *matrixSite) printLogs() {
	s.renderLog.mu.Lock()
	defer s.renderLog.mu.Unlock()
	s.t.Log("limits count from ", s.brokeAt, "\n", s.renderLog.text.String())
	for _, h := range s.Hosts[1:] {
		s.t.Log(h.Name, "\n", h.LogText())
	}
}

func (s *matrixSite) configure(i int, cfg *agent.Config) {
	cfg.Logger = nil
	if i == 0 {
		cfg.Cluster.Tags = map[string]string{"lists_http": "out"}
		return
	}
	time.Sleep(370 * time.Millisecond) // the checks of real servers are not in step
	a := s.all[i-1]
	texts := []string{"http=" + s.agent}
	cfg.Cluster.Tags = map[string]string{"port_http": fmt.Sprint(sitePort)}
	if s.hasAPI() {
		cfg.Cluster.Tags["port_api"] = fmt.Sprint(siteAPIPort)
		texts = append(texts, "api=/healthz")
	}
	checks, err := check.Parse(texts)
	testutil.Require(s.t, err)
	for i, c := range checks {
		checks[i] = c.On(siteNetwork{s, a})
	}
	a.monitor = check.New(journal.New(journal.Options{}))
	a.monitor.Remember(s.path(a.name + ".checks"))
	a.monitor.Set(checks, *matrixInterval)
	cfg.TagFilter = a.monitor
}

// serveReleases connects the parts of a server's agent, as agentProcess does.
func (s *matrixSite) serveReleases(a *siteServer) {
	h := s.Hosts[a.index]
	a.monitor.Start(h.Agent)
	h.Statuses = a.monitor.Statuses
	h.OnEnd = func(version string) { s.install(a, version) }
	h.SetServices(a.monitor)
	h.Releases = releasemember.Open(s.path(a.name), a.name, []string{"http"}, a.monitor, h.Log)
	h.Releases.Serve(h.Responder, &runtest.ReleaseHost{Host: h, Services: []string{"http"}})
}

// brokenVersions has the state of each version that does not work.
var brokenVersions = map[string]appState{
	"fails": appFails, "hangs": appHangs, "crashes": appCrashed, "lacks-page": appLacksPage,
}

// install restarts the application, which takes a second.
func (s *matrixSite) install(a *siteServer, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasRequests := a.queue > siteStep || slices.Contains(s.listed, a.name)
	if a.state == appWorks && hasRequests {
		s.cutOff = append(s.cutOff, a.name)
	}
	isFirst := !slices.ContainsFunc(s.all, func(other *siteServer) bool { return other.version == version })
	if a.version == "hangs-later" {
		s.longestHang = max(s.longestHang, time.Since(a.startsAt)-siteHangAfter)
	}
	a.exit()
	a.version = version
	a.installs = append(a.installs, version)
	a.startsAt = time.Now().Add(time.Second)
	a.state = brokenVersions[version]
	if version == "fails-later" && !isFirst {
		a.state = appFails
	}
}

// serveBalancer connects the parts of the load balancer's agent.
func (s *matrixSite) serveBalancer() {
	h := s.Hosts[0]
	files := new(renderedFiles)
	h.Responder.SetLists(files.confirmDrain)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pipes = &sitePipes{make(chan net.Conn), make(chan struct{})}
	s.server = rpc.NewServer(rpc.ForAgent(h.Agent), rpc.ServerConfig{AuthKey: "token", TakeRenderReport: files.take})
	go s.server.Serve(s.pipes)
}

func (s *matrixSite) connectToBalancer(ctx context.Context) (*rpc.Client, error) {
	var pipes *sitePipes
	s.change(func() { pipes = s.pipes })
	conn, err := pipes.dial()
	if err != nil {
		return nil, err
	}
	return rpc.NewClient(ctx, conn, rpc.Options{AuthKey: "token"})
}

// reloadScript passes the list to the API of a load balancer, which fails once if the file "fail"
// exists. The file "reloads" gets a line for each call. Virtual time stops while the script runs.
const reloadScript = `cd "$(dirname "$0")"
echo "$(cat out)" >>reloads
if [ -e fail ]; then rm fail; exit 1; fi
cp out sent && mv sent loaded
`

func (s *matrixSite) startRender() {
	o := render.Options{
		Template: s.path("template"), Out: s.path("out"), Checks: []string{"http=" + s.balancer},
		Network: siteNetwork{site: s}, Stderr: &s.renderLog, Connect: s.connectToBalancer,
	}
	if s.hasAPI() {
		o.Checks = append(o.Checks, "api=/healthz")
	}
	if s.hasReload {
		testutil.WriteFile(s.t, s.path("reload"), reloadScript)
		o.Reload = "sh " + journal.ShellWord(s.path("reload"))
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error)
	go func() { result <- render.Run(ctx, o) }()
	s.stopRender = sync.OnceFunc(func() {
		cancel()
		testutil.Require(s.t, <-result)
	})
}

// parseLists returns the servers of both services in the text of the file.
func parseLists(text string) (http, api []string) {
	first, second, _ := strings.Cut(text, "|")
	return strings.Fields(first), strings.Fields(second)
}

// balance plays the load balancer until the site is closed.
func (s *matrixSite) balance() {
	path := s.path("out")
	if s.hasReload {
		path = s.path("loaded")
	}
	for isClosed := false; !isClosed; time.Sleep(siteStep) {
		text, _ := os.ReadFile(path) // before the first write, the lists are empty
		s.change(func() {
			s.step(parseLists(string(text)))
			isClosed = s.isClosed
		})
	}
}

// step shares the load among the listed servers that accept connections. The caller holds mu.
func (s *matrixSite) step(http, api []string) {
	s.listed = http
	m := siteMoment{at: time.Now(), http: http, api: api}
	var used []*siteServer
	for _, a := range s.all {
		if !slices.Contains(http, a.name) {
			continue
		}
		m.listsBroken = m.listsBroken || a.state != appWorks
		if !a.isDead && a.isRunning() {
			used = append(used, a)
		}
	}
	s.history = append(s.history, m)
	for _, a := range s.all {
		if a.version == "hangs-later" && time.Since(a.startsAt) >= siteHangAfter {
			a.state = appHangs
		}
		a.queue -= siteStep
		if slices.Contains(used, a) && a.state != appFails { // an error takes no time
			share := s.load * float64(len(s.all)) / float64(len(used))
			a.queue += time.Duration(float64(siteStep) * share / a.capacity())
		}
		a.queue = min(max(a.queue, 0), siteQueueMax)
	}
}
