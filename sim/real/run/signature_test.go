//go:build real

package run

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// startSSHAgent starts an ssh-agent for the commands of s.
func (s *site) startSSHAgent() {
	dir, err := os.MkdirTemp("", "ssh") // the path of a socket must be short
	testutil.Require(s.t, err)
	p, err := process.Start(exec.Command("ssh-agent", "-D", "-a", dir+"/sock"))
	testutil.Require(s.t, err)
	s.t.Cleanup(func() {
		p.Kill()
		_ = os.RemoveAll(dir)
	})
	s.env = append(s.env, "SSH_AUTH_SOCK="+dir+"/sock")
	s.await("ssh-agent listens", func() bool { // the socket exists earlier
		conn, err := net.Dial("unix", dir+"/sock")
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

func TestKeysInFilesAndInSSHAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(2, process.Ours, s.signed()...)
	s.startSSHAgent()
	s.newKey("first", "-t", "ed25519")
	s.newKey("second", "-t", "ecdsa")
	for name, options := range map[string]string{"ed25519": "-t ed25519", "ecdsa": "-t ecdsa", "rsa": "-t rsa -b 4096"} {
		s.write("allowed", name+" "+s.newKey(name, args(options)...))
		signedBy := `Signed by ` + name + ` \(SHA256:.*`
		s.run(0, args("-all sh -i "+name), signedBy)
		s.tool("ssh-add", "first", "second", name)
		testutil.Require(t, os.Remove(s.path(name)))
		s.run(0, args("-all sh"), signedBy)
		s.run(0, args("-all sh -identity="+name+".pub"), signedBy)
		s.wantStarts("n1 n1 n1 n2 n2 n2")
		s.tool("ssh-add", "-D")
	}
}

func TestRemediesForKeysWork(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(1, process.Ours, s.signed(s.handler("run:deploy"), s.handler("query:uptime"))...)
	s.newKey("ci.key", "-t", "ed25519", "-N", "secret")
	s.env = append(s.env, "SERF_IDENTITY=ci.key")
	s.Agents[0].Wrapper = []string{"setsid", "--wait"} // without the terminal of the test
	s.run(1, args("-all deploy"), `Error signing with ci.key: Load key .*incorrect passphrase.*`, `hint: use ssh-add.*`)
	s.Agents[0].Wrapper = nil
	s.run(0, args("-all -dry-run uptime"), `ready        n1  needs no signature`)

	s.tool("ssh-keygen", "-p", "-P", "secret", "-N", "", "-f", "ci.key")
	r, err := process.Run(s.command("-all", "deploy"))
	testutil.Require(t, err)
	s.check(r.Status, 1, r.Stdout+r.Stderr, `denied       n1  key is not allowed`, `hint: tried ci.key \(SHA256:.*\)`)
	_, line, _ := strings.Cut(r.Stderr, "allowed_signers_file on the member: ")
	s.write("allowed", line)
	s.run(0, args("-all deploy"))
	s.run(1, args("-all sh"), `denied       n1  key is not allowed: .* does not allow serf:sh`)
	testutil.Require(t, os.Chmod(s.path("allowed"), 0o660))
	s.run(1, args("-all deploy"), `denied       n1  key is not allowed: its allowed_signers_file is unusable; see its log`)
	s.Agents[0].AwaitLog(t, "it is writable by group or others")

	s.env = append(s.env, "PATH="+s.dir)
	s.run(1, args("-all deploy"), `Signing requires OpenSSH's ssh-keygen, which is not in PATH\.`)
	s.wantStarts("n1")
}

func TestReloadMigratesToSignedHandler(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.write("serf.json", `{"event_handlers": ["query:deploy=true"]}`)
	a := s.Start(1, process.Ours, "-config-file="+s.path("serf.json"))[0]
	s.write("serf.json", `{"event_handlers": ["run:deploy=true"], "allowed_signers_file": "`+s.path("allowed")+`"}`)
	s.run(0, args("-all -dry-run deploy"), `ready        n1  needs no signature`)
	testutil.Require(t, a.Signal(syscall.SIGHUP))
	s.await("the handler is signed", func() bool { return strings.Contains(s.run(0, args("-all -dry-run deploy")), "signed by alice") })
}

func TestEventsAndQueriesNeverRunSignedHandler(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
	testutil.Require(t, err)
	ours := s.Start(1, process.Ours, s.signed("-http-addr="+free[0], "-http-anonymous=operator",
		"-event-handler=user,query=echo $SERF_USER_EVENT$SERF_QUERY_NAME >> "+s.path("seen"))...)[0]
	s.write("seen", "")
	theirs := s.Start(1, process.Theirs)[0]
	for _, name := range []string{"sh", "run:sh"} {
		for _, a := range []*process.Agent{ours, theirs} {
			a.MustRun(t, "event", "-coalesce=false", name)
			a.MustRun(t, "query", "-timeout=200ms", name)
		}
		s.request("POST", "http://"+free[0]+"/v1/events/"+name+"?coalesce=false")
		s.request("POST", "http://"+free[0]+"/v1/queries/"+name+"?timeout=200ms")
	}
	s.await("all have arrived", func() bool { return strings.Count(s.read("seen"), "\n") == 12 })
	s.wantStarts("")

	s.run(0, args("-node=n1 sh"))
	s.wantStarts("n1")
	if seen := s.read("seen"); strings.Count(seen, "\n") != 12 {
		t.Errorf("the handler for all queries has seen the run:\n%s", seen)
	}
	s.wantLines(s.request("GET", "http://"+free[0]+"/metrics"),
		`serf_runs_total\{outcome="ok"\} 1`, `serf_runs_total\{outcome="denied"\} 0`)
}

// request returns the body of a successful HTTP request.
func (s *site) request(method, url string) string {
	q, err := http.NewRequestWithContext(s.t.Context(), method, url, nil)
	testutil.Require(s.t, err)
	r, err := http.DefaultClient.Do(q)
	testutil.Require(s.t, err)
	defer r.Body.Close()
	var b bytes.Buffer
	if _, err := b.ReadFrom(r.Body); err != nil || r.StatusCode >= 300 {
		s.t.Fatalf("%s: %s, %v: %s", url, r.Status, err, b.String())
	}
	return b.String()
}

// proxy is an RPC server between the command and the first agent of a site.
type proxy struct {
	rpc.Backend // only Members and RatedView are called
	site        *site
	flag        string // for the command
}

func (p *proxy) Members() (members []*eventbus.Member) {
	for _, a := range p.site.Agents {
		members = append(members, &eventbus.Member{Name: a.Node, Status: eventbus.StatusAlive})
	}
	return members
}

func (p *proxy) RatedView() agent.RatedView {
	return agent.RatedView{View: &agent.View{Members: p.Members()}}
}

// pass passes a request to the agent.
func (p *proxy) pass(member string, request []byte) []byte {
	client, err := rpc.Dial(p.site.t.Context(), rpc.Options{Addr: p.site.Agents[0].RPC})
	if err == nil {
		defer client.Close()
		request, err = client.RelayRun(p.site.t.Context(), member, request)
	}
	if err != nil {
		p.site.t.Error(err)
	}
	return request
}

// startProxy starts a proxy in which onStart handles starts.
func (s *site) startProxy(onStart func(ctx context.Context, p *proxy, request []byte) []byte) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(s.t, err)
	p := &proxy{site: s, flag: "-rpc-addr=" + listener.Addr().String()}
	server := rpc.NewServer(p, rpc.ServerConfig{RelayRun: func(ctx context.Context, member string, request []byte, _ bool) []byte {
		if bytes.Contains(request, []byte("\xa4Step\xa5start")) {
			return onStart(ctx, p, request)
		}
		return p.pass(member, request)
	}})
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	return p
}

func TestProxyCannotChangeOrRepeatStart(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(3, process.Ours, s.signed(s.handler("run:hs"))...)
	for _, change := range [][3]string{
		{"n2", "echo v1", "echo v2"}, {"n2", "Name\xa2sh", "Name\xa2hs"}, {"n3", "Member\xa2n2", "Member\xa2n3"},
		{"n2", "Challenge\xc4\x38", "Challenge\xc4\x39x"},
	} {
		p := s.startProxy(func(_ context.Context, p *proxy, start []byte) []byte {
			return p.pass(change[0], bytes.Replace(start, []byte(change[1]), []byte(change[2]), 1))
		})
		s.run(1, args("-node=n2 sh "+p.flag, "echo v1"), `denied .*`)
	}
	s.wantStarts("")

	var first sync.Once
	recorded := make(chan []byte, 1)
	p := s.startProxy(func(ctx context.Context, p *proxy, start []byte) []byte {
		reply, drop := p.pass("n2", start), false
		first.Do(func() { drop = true })
		if drop {
			recorded <- start
			<-ctx.Done()
		}
		return reply
	})
	s.run(0, args("-node=n2 sh "+p.flag, "echo v1"), `ok           n2 .* v1`)
	start := <-recorded
	p.pass("n2", start)
	s.Stop()
	s.Join(s.Agents...)
	s.AwaitAgreement()
	if reply := p.pass("n2", start); !bytes.Contains(reply, []byte("the agent restarted")) {
		t.Errorf("reply %q", reply)
	}
	s.wantStarts("n2")
}
