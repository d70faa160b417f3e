//go:build real

package doctor

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// mount returns the directory of a new file system in memory.
func (w *world) mount(options string) string {
	dir := w.TempDir()
	w.must(unix.Mount("tmpfs", dir, "tmpfs", 0, options))
	w.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// withFile makes a see another content in a file of the system.
func (w *world) withFile(a agent, path, content string) (source string) {
	source = w.file(content)
	a.Wrapper = slices.Concat(a.Host.Wrapper(), []string{"unshare", "-m", "sh", "-c",
		"mount --bind " + source + " " + path + ` && exec "$@"`, "sh"})
	return source
}

func TestStateOfTheAgent(t *testing.T) {
	play(t, map[string]func(w *world){
		"failing-handler": func(w *world) {
			script := w.file("exit 3")
			a := w.start(2, "-event-handler=user:deploy=sh "+script)[0]
			a.MustRun(w, "event", "deploy")
			a.AwaitLog(w, "Error invoking script")
			w.diagnose(a, "^warn handlers: the handler for user:deploy failed in 1 of 1 runs.*exit status 3")
			w.must(os.WriteFile(script, []byte("true"), 0))
			a.MustRun(w, "event", "deploy")
			w.cured(a)
		},
		"hung-handler": hungHandler,
		"service-down": func(w *world) {
			running := filepath.Join(w.TempDir(), "running")
			a := w.start(2, "-tag=port_web=80", "-check=web=exec:test -e "+running)[0]
			w.diagnose(a, "^warn service: web is reported as down: .* => fix the service",
				"^warn service: other members report services as down: web on n2 => serf doctor")
			w.follow("fix the service")
			w.must(os.WriteFile(running, nil, 0o600))
			w.cured(a)
		},
		"idle-drain": func(w *world) {
			a := w.start(2, "-tag=port_web=80")[0]
			a.MustRun(w, "tags", "-set", "drain_web=disk")
			w.diagnoseQuickly(a, "^warn service: tags that do not drain anything")
			w.follow("or delete the tag")
			a.MustRun(w, "tags", "-delete", "drain_web")
			w.cured(a, "-quick")
			w.restart([]agent{a}, "-check=web=exec:true")
			a.MustRun(w, "tags", "-set", "drain_web=disk")
			w.cured(a, "-quick")
		},
		"changed-config": func(w *world) {
			path := w.file(`{"tags": {"role": "web"}}`)
			a := w.start(2, "-config-file="+path)[0]
			w.must(os.WriteFile(path, []byte(`{"tags": {"role": "db"}, "profile": "wan", "encrypt_key": "`+key1+`"}`), 0))
			restart := []string{"config: .*: profile => start with the other findings", "key: the configuration now has an encryption key"}
			w.diagnose(a, append(restart, "config: .*: tags.* => reload.*SIGHUP")...)
			w.follow("or send it SIGHUP")
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, "need a restart")
			w.diagnose(a, restart...)
			w.follow("give all agents the key")
			w.restart(w.Agents)
			w.cured(a)
		},
		"other-timing": func(w *world) {
			m := slices.Concat(w.start(1), w.start(1, "-profile=wan"), w.start(1, "-profile=local", "-restart-grace=30s"))
			w.diagnose(m[0], "^warn timing: n2 .*profile wan.* this agent has profile lan, restart_grace 3s", "^warn timing: n3 .*profile local, restart_grace 30s")
			w.follow("use the same values for these settings")
			w.restart(m[1:], "-profile=lan", "-restart-grace=3s")
			w.cured(m[0])
		},
		"shared-snapshot": func(w *world) {
			path := filepath.Join(w.TempDir(), "snapshot")
			m := w.start(2, "-snapshot="+path)
			w.diagnose(m[0], fmt.Sprintf(`^fail files: .*\(pid %d\) is also writing to the snapshot.* => give each agent its own -snapshot`, m[1].PID()))
			w.follow("give each agent its own -snapshot")
			w.Stop()
			w.restart(m[:1])
			w.restart(m[1:], "-snapshot="+path+"2")
			w.cured(m[0])
		},
		"unwritable-snapshot": func(w *world) {
			path := filepath.Join(w.TempDir(), "missing", "snapshot")
			w.must(os.Mkdir(filepath.Dir(path), 0o700))
			w.start(1)
			a := w.start(1, "-snapshot="+path)[0]
			w.must(os.RemoveAll(filepath.Dir(path)))
			w.start(1) // is written to the snapshot
			w.awaitFinding(a, "the snapshot cannot be written")
			w.follow("must be able to write to the file and its directory")
			w.must(os.Mkdir(filepath.Dir(path), 0o700))
			process.Eventually(w, "the snapshot is written", func() error { _, err := os.Stat(path); return err })
			w.restart([]agent{a}) // otherwise its removal is reported for a minute
			w.cured(a)
		},
		"no-inodes": func(w *world) {
			dir := w.mount("nr_inodes=8")
			w.start(1)
			a := w.start(1, "-snapshot="+dir+"/snapshot")[0]
			for i := 0; os.WriteFile(fmt.Sprint(dir, "/junk", i), nil, 0o600) == nil; i++ {
			}
			w.paste(a, w.part(w.diagnose(a, "^fail files: .*no free inodes"), "df .*"))
			w.must(os.Remove(dir + "/junk0"))
			w.cured(a)
		},
	})
}

// hungHandler runs a script that hangs for the event "hang".
func hungHandler(w *world) {
	pidFile := w.file("")
	script := w.file(`[ "$SERF_USER_EVENT" != hang ] || { echo $$ >` + pidFile + "; exec sleep 1000; }")
	w.start(1)
	config := w.file("{}")
	a := w.start(1, "-event-handler=user=sh "+script, "-config-file="+config)[0]
	a.MustRun(w, "event", "-coalesce=false", "hang", "1")
	a.MustRun(w, "event", "-coalesce=false", "hang", "2")
	w.diagnoseQuickly(a, "^warn handlers: .*has been running for .*events waiting: 1 => .*set handler_timeout, reload the agent, and then kill")
	w.follow("if it is hung, set handler_timeout")
	testutil.WriteFile(w, config, `{"handler_timeout": "2s", "tags": {"reloaded": "yes"}}`)
	testutil.Require(w, a.Signal(syscall.SIGHUP))
	a.AwaitLog(w, "EventMemberUpdate")
	w.paste(a, "kill $(cat "+pidFile+")")
	a.AwaitLog(w, "was killed")
	for _, name := range []string{"a", "b", "c"} { // doctor warns if half of the runs have failed
		a.MustRun(w, "event", name)
	}
	w.cured(a)
}

func TestHosts(t *testing.T) {
	play(t, map[string]func(w *world){
		"limits": func(w *world) {
			w.start(1)
			dir := w.mount("size=17m")
			w.must(os.WriteFile(dir+"/junk", make([]byte, 2<<20), 0o600))
			poor := w.Add(process.Ours, "-node=localhost", "-snapshot="+dir+"/snapshot")
			poor.Wrapper = append(poor.Wrapper, "prlimit", "--nofile=512")
			w.Join(poor)
			w.AwaitAgreement()
			want := []string{"files: .* => free some space: df /", "name: .* => set -node=", "descriptors: .*LimitNOFILE"}
			r := w.settle(poor, nil, want...)
			w.match(r, want...)
			remedies := describe(problems(r)...)
			w.paste(poor, w.part(remedies, "df /.*"))
			w.must(os.Remove(dir + "/junk"))
			poor.MustRun(w, "leave")
			poor.Wrapper = append(poor.Host.Wrapper(), "sh", "-c", w.part(remedies, `ulimit -n \d+`)+` && exec "$@"`, "sh")
			w.restart([]agent{poor}, w.flag(remedies, "-node"))
			w.cured(poor)
		},
		"port-in-use": func(w *world) {
			a := w.Add(process.Ours)
			stop := w.serveHTTP(a)
			remedy := w.match(w.examine(a, "-bind="+a.Bind), fmt.Sprintf(`^fail ports: 7946/TCP is in use by .* \(pid %d\)`, os.Getpid()))
			w.cured(a, w.flag(remedy, "-bind"))
			stop()
			w.cured(a, "-bind="+a.Bind)
		},
		"crashed": func(w *world) {
			a := w.start(1)[0]
			a.Kill()
			w.diagnose(a, "^fail agent: no agent responded.* => if the agent has exited")
		},
		"terminal": func(w *world) {
			out := w.paste(w.Add(process.Ours), fmt.Sprintf("NO_COLOR=1 script -qc 'stty cols 80; %s doctor' /dev/null", process.Ours))
			w.part(out, `(?m)^ {23}\S`)
			for line := range strings.Lines(out) {
				if len(strings.TrimRight(line, "\r\n")) > 80 {
					w.Errorf("a line is wider than the terminal: %s", line)
				}
			}
		},
		"other-rpc-address": func(w *world) {
			a := w.start(1)[0]
			mistaken := *a
			mistaken.RPC = "127.0.0.1:7373"
			remedy := w.diagnose(&mistaken, fmt.Sprintf(`^warn agent: an agent is running as serf \(pid %d\).*a different RPC address`, a.PID()))
			w.part(w.paste(a, w.part(remedy, `ss -lnp \S+ grep \S+`)), a.RPC)
			w.follow("a second agent on this host needs a different -bind")
			second := a.Host.NewAgent(process.Ours, "second", "-bind="+a.Host.Addr+":7947", "-rpc-addr="+mistaken.RPC)
			second.RPC, w.Agents = mistaken.RPC, append(w.Agents, second)
			w.Join(second)
			w.cured(second, "-quick")
		},
		"expired-certificate": func(w *world) {
			path := filepath.Join(w.TempDir(), "certificate")
			w.writeCertificate(path, -2*time.Hour, -time.Hour)
			a := w.Add(process.Ours, "-rpc-tls-cert="+path, "-rpc-tls-key="+path+".key")
			a.MustStart(w)
			w.match(w.examine(a, "-quick", "-rpc-tls-ca="+path), "^fail agent: .*its certificate is not accepted.* => .*see the manual")
		},
		"undecodable-config": func(w *world) {
			r := w.examine(w.Add(process.Ours), "-config-file="+w.file(`{"unknown": 1}`))
			w.match(r, "^fail config: [^\n]*invalid keys")
		},
		"too-many-clients": tooManyClients,
		"open-rpc-port": func(w *world) {
			w.part(describe(w.examine(w.start(1)[0], "-quick").Checks...), "warn config: RPC address .*"+openRPC+" => set rpc_auth_file")
		},
		"loopback-name": func(w *world) {
			seed, a := w.start(1)[0], w.Add(process.Ours)
			w.withFile(a, "/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 web1\n")
			a.MustStart(w, "-retry-join=web1")
			w.diagnose(a, "seeds: .* => if /etc/hosts maps the name to 127.0.1.1")
			w.restart([]agent{a}, "-bind=web1")
			w.restart([]agent{a}, w.flag(w.diagnose(a, "^fail address: .*127.0.1.1"), "-bind"))
			w.cured(seed)
		},
		"flooded": func(w *world) {
			m := w.start(2)
			w.must(m[0].Signal(syscall.SIGSTOP))
			w.must(m[1].Host.Do(func() error { return flood(m[0].Bind) }))
			w.must(m[0].Signal(syscall.SIGCONT))
			w.AwaitAgreement()
			// On a busy machine, the flood takes so long that doctor also reports the pause.
			w.diagnose(m[0], "buffer: .*packets were dropped.* => .*restart", "maybe trouble: .*packets_dropped",
				"maybe delay: this agent stalled for")
			w.follow("restarting the agent resets the count")
			w.restart(m[:1])
			w.cured(m[0])
		},
	})
}

// tooManyClients keeps connections open, as a leaking client does.
func tooManyClients(w *world) {
	a := w.start(2)[0]
	var clients []*rpc.Client
	release := func() {
		for _, c := range clients {
			_ = c.Close()
		}
	}
	defer release()
	err := a.Host.Do(func() error {
		for {
			c, err := rpc.Dial(w.Context(), rpc.Options{Addr: a.RPC})
			if err != nil {
				return err
			}
			clients = append(clients, c)
		}
	})
	w.part(err.Error(), "Too many clients")
	remedy := w.diagnose(a, "^fail agent: the agent at .* is running but rejects new clients: Too many clients")
	w.part(w.paste(a, w.part(remedy, `ss -\w+`)), fmt.Sprintf("pid=%d,", os.Getpid()))
	release()
	process.Eventually(w, "the agent accepts clients", func() error { return a.AwaitMembers(w.Context(), 2, process.Timeout) })
	w.cured(a)
}

// flood sends more packets than a receive buffer holds.
func flood(addr string) error {
	conn, err := net.Dial("udp", addr)
	if err != nil {
		return err
	}
	for range 20000 {
		_, _ = conn.Write(make([]byte, 100)) // lost packets are the purpose
	}
	return conn.Close()
}

// haproxy starts a TCP proxy for a server on a new host, and returns its address.
func (w *world) haproxy(server string) string {
	h := w.network.NewHost()
	addr := h.Addr + ":7946"
	config := w.file("listen gossip\n mode tcp\n maxconn 100\n timeout connect 2s\n timeout client 9s\n timeout server 9s\n bind " + addr +
		"\n server s " + server + "\n")
	args := append(h.Wrapper(), "haproxy", "-db", "-n", "100", "-f", config)
	p, err := process.Start(exec.Command(args[0], args[1:]...))
	w.must(err)
	w.Cleanup(p.Kill)
	process.Eventually(w, "the proxy listens", func() error {
		return h.Do(func() error {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
	return addr
}

func TestJoinAddresses(t *testing.T) {
	// An agent joins a new address of its list by itself, at a random time within this interval.
	const rareReconnects = "-reconnect-interval=1000h"
	scenarios := map[string]func(w *world){
		"none": func(w *world) {
			a, other := w.start(1)[0], w.Add(process.Ours)
			other.MustStart(w)
			w.paste(a, strings.Replace(w.part(w.diagnose(a, "^warn seeds: "), "serf join ADDRESS"), "ADDRESS", other.Bind, 1))
			w.cured(a)
		},
		"first-member": func(w *world) {
			a, other := w.Add(process.Ours), w.Add(process.Ours)
			a.MustStart(w, "-retry-join="+other.Bind)
			remedy := w.diagnoseQuickly(a, "^fail cluster: this agent has not joined", "^fail seeds: ")
			w.follow("if this is the first member")
			other.MustStart(w)
			w.paste(a, strings.Replace(w.part(remedy, "serf join ADDRESS"), "ADDRESS", other.Bind, 1))
			w.cured(a, "-quick")
		},
		"name-of-this-host": func(w *world) {
			seed, a := w.start(1)[0], w.Add(process.Ours, "-retry-join=web1")
			w.withFile(a, "/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 web1\n")
			a.MustStart(w)
			w.diagnose(a, "^fail seeds: .* => if /etc/hosts maps the name to 127.0.1.1")
			w.follow("add the address of another agent")
			a.Kill()
			a.MustStart(w, "-retry-join="+seed.Bind)
			w.must(a.AwaitMembers(w.Context(), 2, process.Timeout))
			a.Kill()
			w.follow("use the address of that host there")
			w.withFile(a, "/etc/hosts", "127.0.0.1 localhost\n"+seed.Host.Addr+" web1\n")
			a.MustStart(w)
			w.cured(a, "-quick")
		},
		// All hosts have the same list, so the own address is not the problem.
		"own-and-another": func(w *world) {
			seed, a := w.start(1, w.keyFlag(key2))[0], w.Add(process.Ours, w.keyFlag(key1))
			a.MustStart(w, "-retry-join="+seed.Bind, "-retry-join="+a.Bind)
			w.diagnoseQuickly(a, "^fail key: .*another encryption key")
		},
		"missing-list": func(w *world) {
			list := filepath.Join(w.TempDir(), "list")
			seed, a := w.start(1)[0], w.Add(process.Ours, "-retry-join=file:"+list, "-retry-interval=1s")
			a.MustStart(w)
			w.diagnoseQuickly(a, "^fail seeds: .* => fix the address: the file", "maybe config: ")
			w.follow("the file must be readable")
			w.must(os.WriteFile(list, []byte(seed.Bind+"\n"), 0o600))
			w.cured(a, "-quick")
		},
		"long-list": func(w *world) {
			seed, gone := w.start(1)[0], ""
			for i := range 100 {
				gone += fmt.Sprintf("%s:%d\n", seed.Host.Addr, 8000+i)
			}
			list := w.file(gone)
			a := w.Add(process.Ours, "-retry-join=file:"+list, "-retry-interval=1s")
			a.MustStart(w)
			w.diagnoseQuickly(a, "^fail seeds: .*29 of the list's 100 addresses were tested => list only running hosts")
			w.follow("list only running hosts")
			w.must(os.WriteFile(list, []byte(seed.Bind+"\n"), 0))
			w.cured(a, "-quick")
		},
		// The same symptom as in split-list, but the clusters must stay apart.
		"other-cluster": func(w *world) {
			seed, apart := w.start(1)[0], w.network.NewHost().NewAgent(process.Ours, "apart")
			list := w.file(seed.Bind + "\n")
			a := w.Add(process.Ours, "-retry-join=file:"+list, rareReconnects)
			a.MustStart(w)
			w.AwaitAgreement()
			apart.MustStart(w)
			w.must(os.WriteFile(list, []byte(seed.Bind+"\n"+apart.Bind+"\n"), 0))
			w.diagnose(a, "^warn seeds: .* => if that agent belongs to this cluster: .*; otherwise remove it")
			w.follow("otherwise remove it")
			w.must(os.WriteFile(list, []byte(seed.Bind+"\n"), 0))
			w.cured(a)
			w.must(apart.AwaitMembers(w.Context(), 1, process.Timeout))
		},
		"discovery-blocked": func(w *world) {
			w.Add(process.Ours, "-discover=prod").MustStart(w)
			a := w.Add(process.Ours, "-discover=prod")
			a.Host.Filter("in udp dport 5353 drop", "out udp dport 5353 drop")
			a.MustStart(w)
			w.diagnose(a, "^fail cluster: this agent has not joined.* => .*5353/UDP")
			a.Host.Nft("insert rule inet faults in udp dport 5353 accept")
			a.Host.Nft("insert rule inet faults out udp dport 5353 accept")
			a.Kill() // the next poll can be a minute away
			a.MustStart(w)
			w.cured(a, "-quick")
		},
		"without-port": func(w *world) {
			seed, a := w.start(1)[0], w.Add(process.Ours, "-bind=0.0.0.0:7947")
			a.MustStart(w, "-retry-join="+seed.Host.Addr)
			w.diagnose(a, `^fail seeds: 10.91.0.1 \(10.91.0.1:7947\).* => .*without a port.*add :7946`, "^fail cluster: .*last error: .*:7947")
			w.follow("fix the problems in the other findings", "add :7946")
			a.Kill()
			a.MustStart(w, "-retry-join="+seed.Host.Addr+":7946")
			w.cured(a, "-quick")
		},
		"proxy-protocol": func(w *world) {
			seed, a := w.start(1, w.keyFlag(key1))[0], w.Add(process.Ours, w.keyFlag(key1))
			proxy := w.haproxy(seed.Bind + " send-proxy")
			a.MustStart(w, "-retry-join="+proxy)
			w.diagnose(a, "^fail seeds: .*a proxy in between may be.* => .*send-proxy", "^fail cluster: ")
			w.follow("turn off the PROXY protocol")
			for _, addr := range []string{w.haproxy(seed.Bind), seed.Bind} {
				a.Kill()
				a.MustStart(w, "-retry-join="+addr)
				w.cured(a, "-quick")
			}
		},
		"split-list": func(w *world) {
			m := w.start(2)
			list := w.file(m[0].Bind + "\n")
			a, apart := w.Add(process.Ours, "-retry-join=file:"+list, rareReconnects), w.Add(process.Ours)
			a.MustStart(w)
			w.AwaitAgreement()
			apart.MustStart(w)
			w.must(os.WriteFile(list, []byte(m[0].Bind+"\n"+apart.Bind+"\n"), 0))
			remedy := w.diagnose(a, "^warn seeds: .*the cluster may be split")
			w.paste(a, w.part(remedy, "serf join '[^']*'"))
			w.cured(a)
		},
	}
	for name, c := range map[string]struct{ seed, want string }{
		"wrong-port":   {"10.91.0.1:7999", "is refusing connections.* usually 7946"},
		"rpc-port":     {"10.91.0.1:7373", "may not be an agent's gossip port.* usually 7946"},
		"unknown-name": {"no-such-host.invalid", "if they do, fix the address"},
		// The resolver asks no server for this domain.
		"no-such-name": {"no-such-host.onion", "fix the address, or its entry"},
		"missing-host": {"10.91.255.253", "the network cannot find its host.* => check the power"},
	} {
		scenarios[name] = func(w *world) {
			seed, a := w.start(1)[0], w.Add(process.Ours, "-retry-join="+c.seed)
			a.MustStart(w)
			if remedy := w.diagnose(a, "^fail seeds: .*"+c.want); strings.HasSuffix(name, "-name") {
				w.part(remedy, c.want)
			}
			a.Kill()
			setFlags(a, "-retry-join="+seed.Bind)
			a.MustStart(w)
			w.cured(a)
		}
	}
	play(t, scenarios)
}
