package daemon

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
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

	siteStep = 100 * time.Millisecond
	// siteQueueMax is the wait at which visitors give up.
	siteQueueMax = 8 * time.Second
	// siteQuiet is a load that one of two servers can carry, as a share of the capacity of all.
	siteQuiet, sitePeak = 0.4, 1.2
)

// siteSetup is how a site is built.
type siteSetup struct {
	name            string
	agent, balancer string // their checks
	redirects       bool   // a proxy on each server redirects to HTTPS, and has status 502 without the application
	isStrict        bool   // other host names get status 400
	isDropped       bool   // a firewall drops the load balancer's packets to the health port
	isStatic        bool   // the application's process serves the health page without its code or its queue
	servers         int
	hasAPI          bool // a second service is in the same file
}

type appState int

const (
	appWorks appState = iota
	appCrashed
	appHangs
	appFails // with status 500
)

// siteServer is a host with the application. matrixSite.mu guards it.
type siteServer struct {
	name     string
	index    int
	monitor  *check.Monitor
	isDead   bool
	state    appState
	version  string
	startsAt time.Time
	queue    time.Duration
	exited   chan struct{} // closed when the process exits
	installs []string
}

func (a *siteServer) isRunning() bool { return a.state != appCrashed && !time.Now().Before(a.startsAt) }

func (a *siteServer) exit() {
	close(a.exited)
	a.exited, a.queue = make(chan struct{}), 0
}

type matrixSite struct {
	siteSetup
	*runtest.World
	t     *testing.T
	dir   string
	limit string // see knownLimit

	stopRender func()
	renderLog  siteLog

	mu      sync.Mutex
	all     []*siteServer // member i is all[i-1]
	rpc     *sitePipes    // nil while the load balancer's agent is stopped
	server  *rpc.Server
	load    float64
	began   time.Time
	listed  []string
	history []siteMoment
	cutOff  []string // the servers that an install has restarted with requests
}

// siteMoment is what the load balancer has used during one step.
type siteMoment struct {
	at                time.Duration
	http, api, broken []string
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

func newMatrixSite(t *testing.T, setup siteSetup) *matrixSite {
	s := &matrixSite{siteSetup: setup, t: t, dir: t.TempDir(), load: siteQuiet}
	for i := 1; i <= s.servers; i++ {
		s.all = append(s.all, &siteServer{name: fmt.Sprint("n", i), index: i, version: "v1", exited: make(chan struct{})})
	}
	s.World = runtest.NewWorld(t, agenttest.Cluster(t, s.servers+1, s.configure))
	s.serveBalancer()
	for _, a := range s.all {
		s.serveReleases(a)
	}
	template := `{{range service "http"}}{{.Node}} {{end}}`
	if s.hasAPI {
		template += `|{{range service "api"}}{{.Node}} {{end}}`
	}
	testutil.WriteFile(t, filepath.Join(s.dir, "template"), template)
	s.Pass(3 * time.Second)
	s.startRender()
	go s.balance()
	return s
}

func (s *matrixSite) close() {
	s.stopRender()
	s.server.Close()
	for i := range s.Hosts {
		s.Crash(i)
	}
	for _, a := range s.all {
		a.monitor.Close()
	}
	time.Sleep(time.Minute)
}

func (s *matrixSite) configure(i int, cfg *agent.Config) {
	cfg.Logger = nil
	if i == 0 {
		cfg.Cluster.Tags = map[string]string{"lists_http": "out"}
		return
	}
	time.Sleep(370 * time.Millisecond) // the checks of real servers are not in step
	a, texts := s.all[i-1], []string{"http=" + s.agent}
	cfg.Cluster.Tags = map[string]string{"port_http": fmt.Sprint(sitePort)}
	if s.hasAPI {
		cfg.Cluster.Tags["port_api"], texts = fmt.Sprint(siteAPIPort), append(texts, "api=/healthz")
	}
	checks, err := check.Parse(texts)
	testutil.Require(s.t, err)
	for i, c := range checks {
		checks[i] = c.On(siteNetwork{s, a})
	}
	a.monitor = check.New(journal.New(journal.Options{}))
	a.monitor.Set(checks, *matrixInterval)
	cfg.TagFilter = a.monitor
}

// serveReleases connects the parts of a server's agent, as agentProcess does.
func (s *matrixSite) serveReleases(a *siteServer) {
	h := s.Hosts[a.index]
	a.monitor.Start(h.Agent)
	h.Statuses, h.OnEnd = a.monitor.Statuses, func(version string) { s.install(a, version) }
	h.SetServices(a.monitor)
	h.Releases = releasemember.Open(filepath.Join(s.dir, a.name), a.name, []string{"http"}, a.monitor, h.Log)
	h.Releases.Serve(h.Responder, &runtest.ReleaseHost{Host: h, Services: []string{"http"}})
}

// install restarts the application, which takes a second.
func (s *matrixSite) install(a *siteServer, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.state == appWorks && (a.queue > siteStep || slices.Contains(s.listed, a.name)) {
		s.cutOff = append(s.cutOff, a.name)
	}
	hasOthers := slices.ContainsFunc(s.all, func(other *siteServer) bool { return other.version == version })
	a.exit()
	a.version, a.startsAt, a.installs, a.state = version, time.Now().Add(time.Second), append(a.installs, version), appWorks
	switch {
	case version == "fails", version == "fails-later" && hasOthers:
		a.state = appFails
	case version == "hangs":
		a.state = appHangs
	case version == "crashes":
		a.state = appCrashed
	}
}

// serveBalancer connects the parts of the load balancer's agent.
func (s *matrixSite) serveBalancer() {
	h, files, pipes := s.Hosts[0], new(renderedFiles), &sitePipes{make(chan net.Conn), make(chan struct{})}
	h.Responder.SetLists(files.confirmDrain)
	server := rpc.NewServer(rpc.ForAgent(h.Agent), rpc.ServerConfig{AuthKey: "token", TakeRenderReport: files.take})
	go server.Serve(pipes)
	s.change(func() { s.rpc, s.server = pipes, server })
}

func (s *matrixSite) startRender() {
	o := render.Options{
		Template: filepath.Join(s.dir, "template"), Out: filepath.Join(s.dir, "out"), Checks: []string{"http=" + s.balancer},
		Network: siteNetwork{site: s}, Stderr: &s.renderLog,
		Connect: func(ctx context.Context) (*rpc.Client, error) {
			var pipes *sitePipes
			s.change(func() { pipes = s.rpc })
			conn, err := pipes.DialContext(ctx, "", "")
			if err != nil {
				return nil, err
			}
			return rpc.NewClient(ctx, conn, rpc.Options{AuthKey: "token"})
		},
	}
	if s.hasAPI {
		o.Checks = append(o.Checks, "api=/healthz")
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error)
	go func() { result <- render.Run(ctx, o) }()
	s.stopRender = func() {
		cancel()
		testutil.Require(s.t, <-result)
	}
}

// balance shares the load among the listed servers that accept connections.
func (s *matrixSite) balance() {
	for ; s.t.Context().Err() == nil; time.Sleep(siteStep) {
		text, _ := os.ReadFile(filepath.Join(s.dir, "out"))
		http, api, _ := strings.Cut(string(text), "|")
		s.mu.Lock()
		if s.load < 0 {
			s.mu.Unlock()
			return
		}
		s.listed = strings.Fields(http)
		m := siteMoment{at: time.Since(s.began), http: s.listed, api: strings.Fields(api)}
		var used []*siteServer
		for _, a := range s.all {
			if slices.Contains(s.listed, a.name) && !a.isDead && a.isRunning() {
				used = append(used, a)
			}
			if slices.Contains(s.listed, a.name) && a.state != appWorks {
				m.broken = append(m.broken, a.name)
			}
		}
		for _, a := range s.all {
			a.queue -= siteStep
			if slices.Contains(used, a) && a.state != appFails {
				capacity := 1 + 0.05*float64(a.index%3-1)
				if a.version == "fast" {
					capacity *= 2
				}
				a.queue += time.Duration(float64(siteStep) * s.load * float64(len(s.all)) / float64(len(used)) / capacity)
			}
			a.queue = min(max(a.queue, 0), siteQueueMax)
		}
		s.history = append(s.history, m)
		s.mu.Unlock()
	}
}

// siteNetwork implements check.Network for a server, or for the load balancer if from is nil.
type siteNetwork struct {
	site *matrixSite
	from *siteServer
}

func (siteNetwork) Local(_ string, advertised netip.Addr) []netip.Addr {
	return []netip.Addr{advertised}
}

// Run is a script that requests the health page.
func (n siteNetwork) Run(ctx context.Context, _ []string) error {
	if n.site.respond(ctx.Done(), n.from) != http.StatusOK {
		return errors.New("exit status 1")
	}
	return nil
}

func (n siteNetwork) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	s, a := n.site, n.site.all[to.Addr().As4()[3]-1]
	var isSilent, isRefused bool
	s.change(func() {
		isSilent = a.isDead || (n.from == nil && s.isDropped && to.Port() == siteHealthPort)
		isRefused = !a.isRunning() && !s.redirects && to.Port() != siteAPIPort
	})
	failure := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	if isSilent {
		<-ctx.Done()
		failure.Err = ctx.Err()
	}
	if isSilent || isRefused {
		return nil, failure
	}
	client, server := net.Pipe()
	go s.serve(server, a, to.Port())
	return client, nil
}

func (s *matrixSite) serve(conn net.Conn, a *siteServer, port uint16) {
	defer conn.Close()
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	closed := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		close(closed)
	}()
	time.Sleep(time.Millisecond)
	status, headers := http.StatusOK, ""
	switch {
	case port == siteAPIPort:
	case s.redirects && request.Header.Get("X-Forwarded-Proto") != "https":
		status, headers = http.StatusMovedPermanently, "Location: https://www.example.com/healthz\r\n"
	default:
		status = s.respond(closed, a)
	}
	if port != siteAPIPort && status == http.StatusOK && s.isStrict && !strings.HasPrefix(request.Host, "www.example.com") {
		status = http.StatusBadRequest
	}
	if status == 0 && s.redirects {
		status = http.StatusBadGateway
	}
	var isDead bool
	if s.change(func() { isDead = a.isDead }); isDead {
		<-closed
	} else if status != 0 {
		fmt.Fprintf(conn, "HTTP/1.1 %d X\r\n%sContent-Length: 0\r\n\r\n", status, headers)
	}
}

// respond waits like a request for the health page. It returns 0 if the application does not respond.
func (s *matrixSite) respond(closed <-chan struct{}, a *siteServer) int {
	var now siteServer
	s.change(func() { now = *a })
	switch {
	case !now.isRunning():
		return 0
	case s.isStatic:
		return http.StatusOK
	case now.state == appFails:
		return http.StatusInternalServerError
	case now.state == appHangs:
		now.queue = time.Hour
	}
	select {
	case <-time.After(now.queue):
		return http.StatusOK
	case <-now.exited:
	case <-closed:
	}
	return 0
}

// sitePipes is a listener in memory.
type sitePipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p *sitePipes) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }

func (p *sitePipes) Close() error {
	close(p.closed)
	return nil
}

func (p *sitePipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *sitePipes) DialContext(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
		return nil, syscall.ECONNREFUSED
	}
}
