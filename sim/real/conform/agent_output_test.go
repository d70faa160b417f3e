//go:build real

package conform

import (
	"regexp"
	"strings"
	"syscall"
	"time"
)

var bannerChecks = []check{
	{"5", "banner", dropIn, inBanner,
		"The agent prints a banner with its name, addresses, encryption, snapshot, profile and compression before its log.", func(t *trial) {
			a := t.agent()
			banner := `==> Starting Serf agent...
==> Starting Serf agent RPC...
==> Serf agent running!
                      Node name: 'n1'
                      Bind addr: '` + a.ip + `:7946'
                       RPC addr: '` + a.RPC + `'
                      Encrypted: false
                       Snapshot: false
                        Profile: local
    Message Compression Enabled: true

==> Log data will now stream in as it occurs:

    2`
			t.eventually("the banner, an empty line, and the log", func() (any, bool) {
				out := a.stdout.String()
				return out, strings.HasPrefix(out, banner)
			})
		}},
	{"5", "banner-encrypted", dropIn, inBanner,
		`The banner of an agent with a key has "Encrypted: true".`, func(t *trial) {
			t.contains("banner", t.agent("-encrypt="+keyText(key1)).stdout.String(), "                      Encrypted: true\n")
		}},
	{"5", "banner-snapshot", dropIn, inBanner,
		`The banner of an agent with a snapshot has "Snapshot: true".`, func(t *trial) {
			t.contains("banner", t.agent("-snapshot="+t.dir+"/snap").stdout.String(), "                       Snapshot: true\n")
		}},
	{"5", "banner-profile", dropIn, inBanner,
		`The banner of an agent with -profile=wan has "Profile: wan".`, func(t *trial) {
			t.contains("banner", t.agent("-profile=wan").stdout.String(), "                        Profile: wan\n")
		}},
	{"5", "banner-compression", dropIn, inBanner,
		`The banner of an agent with -disable-compression has "Message Compression Enabled: false".`, func(t *trial) {
			t.contains("banner", t.agent("-disable-compression").stdout.String(), "    Message Compression Enabled: false\n")
		}},
	{"5", "banner-advertise", dropIn, inBanner,
		`With -advertise, the banner has "Advertise addr", and the agent lists itself with that port.`, func(t *trial) {
			a := t.agent("-advertise=127.0.0.9:1234")
			t.contains("banner", a.stdout.String(), "Advertise addr: '127.0.0.9:1234'\n")
			m, _ := a.member("n1")
			t.equal("port", m.Port, uint16(1234))
		}},
	{"4", "advertise-without-port", dropIn, inConfiguration,
		"An -advertise address without a port has port 7946.", func(t *trial) {
			a := t.agent("-advertise=127.0.0.9")
			t.contains("banner", a.stdout.String(), "Advertise addr: '127.0.0.9:7946'\n")
		}},
	{"2", "bind-with-port", dropIn, inConfiguration,
		"With -bind=IP:PORT, the banner and the list of members have that port.", func(t *trial) {
			ip := freeAddress()
			a := t.agent("-bind=" + ip + ":17946")
			t.contains("banner", a.stdout.String(), "Bind addr: '"+ip+":17946'\n")
			m, _ := a.member("n1")
			t.equal("port", m.Port, uint16(17946))
		}},
	{"5", "join-lines", dropIn, inBanner,
		`With -join, the agent prints "Joining cluster...(replay: false)" and "Join completed" before its log.`, func(t *trial) {
			p := t.peer("p1")
			a := t.agent("-join=" + p.ip)
			a.awaitOutput("==> Joining cluster...(replay: false)\n    Join completed. Synced with 1 initial agents\n\n==> Log data will now stream in as it occurs:\n\n")
			a.awaitStatus("p1", "alive")
		}},
	{"5", "join-lines-with-replay", dropIn, inBanner,
		`With -join and -replay, the agent prints "Joining cluster...(replay: true)".`, func(t *trial) {
			p := t.peer("p1")
			t.contains("stdout", t.agent("-replay", "-join="+p.ip).stdout.String(), "==> Joining cluster...(replay: true)\n")
		}},
	{"1", "everything-goes-to-stdout", dropIn, inBanner,
		"From its start to its exit after SIGINT, the agent prints nothing on standard error.", func(t *trial) {
			a := t.agent()
			a.signal(syscall.SIGINT)
			a.status()
			t.equal("stderr", a.stderr.String(), "")
		}},
}

var logLine = regexp.MustCompile(`^    \d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[(TRACE|DEBUG|INFO|WARN|ERR)\] [a-z.]+: `)

var logChecks = []check{
	{"6", "line-form", dropIn, inLog,
		"Each line of the log has four spaces, the date and time, the level in brackets, a component and a text.", func(t *trial) {
			a := t.agent()
			a.awaitOutput("Received event: member-join")
			_, log, _ := strings.Cut(a.stdout.String(), "as it occurs:\n\n")
			for line := range strings.SplitSeq(strings.TrimSuffix(log, "\n"), "\n") {
				t.expect(logLine.MatchString(line), "a line of the form of the log", line)
			}
		}},
	{"6", "first-lines", dropIn, inLog,
		`The log has "Serf agent starting", then the agent's own EventMemberJoin, then "Received event: member-join".`, func(t *trial) {
			a := t.agent()
			a.awaitOutput("[INFO] agent: Received event: member-join\n")
			t.matches("log", a.stdout.String(), `.*\[INFO\] agent: Serf agent starting\n(.*\n)*.*\[INFO\] serf: EventMemberJoin: n1 `+regexp.QuoteMeta(a.ip)+`\n(.*\n)*.*\[INFO\] agent: Received event: member-join\n.*`)
		}},
	{"6", "level-filters-the-console", dropIn, inLog,
		"With -log-level=warn, the agent prints no lines of the level INFO.", func(t *trial) {
			a := t.agent("-log-level=warn")
			a.cli("event", "-coalesce=false", "x")
			a.members()
			t.containsNot("console", a.stdout.String(), "[INFO]")
		}},
	{"6", "level-in-any-case", dropIn, inLog,
		"The flag -log-level accepts its levels in upper and lower case.", func(t *trial) {
			for _, level := range []string{"TRACE", "Debug", "wArN", "err"} {
				t.agent("-log-level=" + level)
			}
		}},
	{"6", "join-request", dropIn, inLog,
		`A join request is logged as "joining: [ADDRESS] replay: false" and "joined: 1 nodes".`, func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			a.cli("join", p.ip)
			a.awaitOutput("[INFO] agent: joining: [" + p.ip + "] replay: false\n")
			a.awaitOutput("[INFO] agent: joined: 1 nodes\n")
		}},
	{"6", "join-failure", dropIn, inLog,
		`A join request that fails is logged at WARN as "error joining".`, func(t *trial) {
			a := t.agent()
			a.cli("join", freeAddress()+":1")
			a.awaitOutput("[WARN] agent: error joining: 1 error occurred:")
		}},
	{"6", "user-event-request", dropIn, inLog,
		`An event request is logged at DEBUG as "Requesting user event send", with its name and quoted payload.`, func(t *trial) {
			a := t.agent()
			a.cli("event", "hello", "pay\"load")
			a.awaitOutput(`[DEBUG] agent: Requesting user event send: hello. Coalesced: true. Payload: "pay\"load"` + "\n")
		}},
	{"6", "query-request", dropIn, inLog,
		`A query request is logged at DEBUG as "Requesting query send", with its name and quoted payload.`, func(t *trial) {
			a := t.agent()
			a.cli("query", "-timeout=200ms", "up", "x")
			a.awaitOutput(`[DEBUG] agent: Requesting query send: up. Payload: "x"` + "\n")
		}},
	{"6", "user-event-failure", dropIn, inLog,
		`An event that is too large is logged at WARN as "failed to send user event".`, func(t *trial) {
			a := t.agent()
			a.cli("event", "x", strings.Repeat("x", 600))
			a.awaitOutput("[WARN] agent: failed to send user event: user event exceeds configured limit of 512 bytes before encoding\n")
		}},
	{"6", "query-failure", dropIn, inLog,
		`A query that is too large is logged at WARN as "failed to start user query".`, func(t *trial) {
			a := t.agent()
			a.cli("query", "x", strings.Repeat("x", 1100))
			a.awaitOutput("[WARN] agent: failed to start user query: query exceeds limit of 1024 bytes\n")
		}},
	{"6", "received-events", dropIn, inLog,
		`Deliveries are logged as "Received event: user-event: NAME" and "Received event: query: NAME".`, func(t *trial) {
			a := t.agent()
			a.cli("event", "-coalesce=false", "hello")
			a.cli("query", "-timeout=200ms", "up")
			a.awaitOutput("[INFO] agent: Received event: user-event: hello\n")
			a.awaitOutput("[INFO] agent: Received event: query: up\n")
		}},
	{"6", "force-leave-request", dropIn, inLog,
		`A force-leave request is logged as "Force leaving node: NAME", or "Force leaving node (prune): NAME".`, func(t *trial) {
			a := t.agent()
			a.cli("force-leave", "x")
			a.cli("force-leave", "-prune", "x")
			a.awaitOutput("[INFO] agent: Force leaving node: x\n")
			a.awaitOutput("[INFO] agent: Force leaving node (prune): x\n")
		}},
	{"6", "key-requests", dropIn, inLog,
		`Each key request is logged with "Initiating", and its query as "Received COMMAND query".`, func(t *trial) {
			a := t.agent("-encrypt=" + keyText(key1))
			for _, args := range []string{"-install=" + keyText(key2), "-use=" + keyText(key1), "-remove=" + keyText(key2), "-list"} {
				a.cli("keys", args)
			}
			for _, text := range []string{"key installation", "primary key change", "key removal", "key listing"} {
				a.awaitOutput("[INFO] agent: Initiating " + text + "\n")
			}
			for _, name := range []string{"install-key", "use-key", "remove-key", "list-keys"} {
				a.awaitOutput("[INFO] serf: Received " + name + " query\n")
			}
		}},
	{"6", "bad-filter", dropIn, inLog,
		`A query with an invalid expression is logged at WARN as "failed to compile filter regex".`, func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "up")
			q.Filters = [][]byte{message(1, tagFilter{"role", "["})}
			p.send(a, user(serfQuery, q))
			a.awaitOutput("[WARN] serf: failed to compile filter regex ([): ")
		}},
	{"6", "member-lines", dropIn, inLog,
		`A failed member is logged with "EventMemberFailed", and later with "attempting reconnect to".`, func(t *trial) {
			a := t.start(setup{config: `{"reconnect_interval": "1s"}`})
			p := t.peer("p1")
			p.join(a)
			x := p.silentMember("x", 1)
			p.send(a, message(typeAlive, x))
			a.awaitStatus("x", "alive")
			p.send(a, message(typeDead, failureReport{1, "x", "p1"}))
			a.awaitOutput("[INFO] serf: EventMemberFailed: x ")
			a.awaitOutput("[INFO] serf: attempting reconnect to x ")
		}},
	{"6", "failed-is-delivered", dropIn, inLog,
		`The delivery of a failure is logged as "Received event: member-failed".`, func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeDead, failureReport{1, "x", "p1"}))
			a.awaitOutput("[INFO] agent: Received event: member-failed\n")
		}},
}

var joinFlagChecks = []check{
	{"7", "failed-join-ends-the-agent", dropIn, inStartJoins,
		"If no address of -join responds, the agent prints the errors and exits with 1.", func(t *trial) {
			to := freeAddress() + ":1"
			r := t.failStart("-join=" + to)
			t.contains("stdout", r.stdout, "==> Joining cluster...(replay: false)\n")
			t.contains("stdout", r.stdout, "==> 1 error occurred:\n\t* ")
			t.contains("stdout", r.stdout, "connect: connection refused\n")
		}},
	{"7", "one-answer-is-enough", dropIn, inStartJoins,
		"The agent starts if one of two addresses of -join responds.", func(t *trial) {
			p := t.peer("p1")
			a := t.agent("-join="+freeAddress()+":1", "-join="+p.ip)
			t.contains("stdout", a.stdout.String(), "Join completed. Synced with 1 initial agents\n")
		}},
	{"7", "start-join-in-a-file", dropIn, inStartJoins,
		"The agent joins the addresses of start_join in a configuration file.", func(t *trial) {
			p := t.peer("p1")
			a := t.start(setup{config: `{"start_join": ["` + p.ip + `"]}`})
			a.awaitStatus("p1", "alive")
		}},
	{"7", "retry-join", dropIn, inStartJoins,
		`With -retry-join, the agent joins immediately, and logs "Join completed".`, func(t *trial) {
			p := t.peer("p1")
			a := t.agent("-retry-join=" + p.ip)
			a.awaitOutput("[INFO] agent: Joining cluster...(replay: false)\n")
			a.awaitOutput("[INFO] agent: Join completed. Synced with 1 initial agents\n")
		}},
	{"7", "retry-join-retries", dropIn, inStartJoins,
		"With -retry-join, the agent tries again after -retry-interval until the address responds.", func(t *trial) {
			ip := freeAddress()
			a := t.agent("-retry-join="+ip, "-retry-interval=1s")
			a.awaitOutput("retrying in 1s")
			t.peerAt("p1", ip)
			a.awaitOutput("[INFO] agent: Join completed. Synced with 1 initial agents\n")
		}},
	{"7", "retry-max", dropIn, inStartJoins,
		`With -retry-max=1, the agent logs "maximum retry join attempts made" after two attempts, and exits with 1.`, func(t *trial) {
			a := t.agent("-retry-join="+freeAddress()+":1", "-retry-interval=1s", "-retry-max=1")
			t.equal("exit status", a.status(), 1)
			t.equal("attempts", strings.Count(a.stdout.String(), "agent: Joining cluster...(replay: false)"), 2)
			t.contains("log", a.stdout.String(), "[ERR] agent: maximum retry join attempts made, exiting\n")
		}},
}

// checkStop sends a signal and checks how the agent exits.
func (a *agentProc) checkStop(s syscall.Signal, status int, texts ...string) {
	a.cli("members") // HashiCorp Serf prints that it runs before it handles signals
	a.signal(s)
	a.t.equal("exit status", a.status(), status)
	rest := a.stdout.String()
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		a.t.expect(found, "these texts in this order: "+strings.Join(texts, " | "), a.stdout.String())
		rest = after
	}
}

var (
	graceful = []string{"==> Caught signal: interrupt\n", "==> Gracefully shutting down agent...\n", "agent: requesting graceful leave from Serf\n", "agent: requesting serf shutdown\n", "agent: shutdown complete\n"}
	abrupt   = []string{"==> Caught signal: terminated\n", "agent: requesting serf shutdown\n", "[WARN] serf: Shutdown without a Leave\n", "agent: shutdown complete\n"}
)

var signalChecks = []check{
	{"7", "interrupt-is-graceful", dropIn, inSignals,
		"After SIGINT, the agent leaves, logs each step and exits with 0.", func(t *trial) {
			t.agent().checkStop(syscall.SIGINT, 0, graceful...)
		}},
	{"7", "terminate-is-abrupt", dropIn, inSignals,
		`After SIGTERM, the agent logs "Shutdown without a Leave" and exits with 1.`, func(t *trial) {
			t.agent().checkStop(syscall.SIGTERM, 1, abrupt...)
		}},
	{"7", "leave-on-terminate", dropIn, inSignals,
		"With leave_on_terminate, the agent leaves after SIGTERM and exits with 0.", func(t *trial) {
			t.start(setup{config: `{"leave_on_terminate": true}`}).checkStop(syscall.SIGTERM, 0, "==> Caught signal: terminated\n", "==> Gracefully shutting down agent...\n")
		}},
	{"7", "skip-leave-on-interrupt", dropIn, inSignals,
		"With skip_leave_on_interrupt, the agent exits with 1 after SIGINT, without leaving.", func(t *trial) {
			t.start(setup{config: `{"skip_leave_on_interrupt": true}`}).checkStop(syscall.SIGINT, 1, "==> Caught signal: interrupt\n", "Shutdown without a Leave\n")
		}},
	{"7", "second-signal-ends-at-once", dropIn, inSignals,
		"A second SIGINT during a leave makes the agent exit with 1.", func(t *trial) {
			a, _ := t.cluster()
			a.signal(syscall.SIGINT)
			a.awaitOutput("==> Gracefully shutting down agent...")
			time.Sleep(200 * time.Millisecond) // an agent may treat signals within a moment as one
			a.signal(syscall.SIGINT)
			t.equal("exit status", a.status(), 1)
		}},
	{"7", "graceful-leave-takes-a-second", dropIn, inLeaving,
		"In a cluster, the agent runs for at least a second after SIGINT.", func(t *trial) {
			a, _ := t.cluster()
			start := time.Now()
			a.checkStop(syscall.SIGINT, 0)
			t.expect(time.Since(start) > 900*time.Millisecond, "at least 1 s", time.Since(start))
		}},
	{"7", "peers-see-a-graceful-leave", dropIn, inSignals,
		"When an agent has exited with 0 after SIGINT, other members have its leave intent and its dead message.", func(t *trial) {
			a, p := t.cluster()
			a.checkStop(syscall.SIGINT, 0)
			p.await("its leave intent", serfIs(serfLeave, func(i leaveIntent) bool { return i.Node == a.Node }))
			p.await("its death by itself", isAbout(typeDead, a.Node))
		}},
	{"7", "leave-by-rpc-ends-with-0", dropIn, inSignals,
		"After serf leave, the agent exits with 0.", func(t *trial) {
			a := t.agent()
			a.cli("leave")
			t.equal("exit status", a.status(), 0)
		}},
	{"10", "usr1-does-not-end-the-agent", dropIn, inSignals,
		"The agent keeps running after SIGUSR1.", func(t *trial) {
			a := t.agent()
			a.signal(syscall.SIGUSR1)
			a.client().open()
			t.equal("exit status", func() int { a.checkStop(syscall.SIGINT, 0); return a.status() }(), 0)
		}},
	{"1", "stdin-is-ignored", dropIn, inSignals,
		"The agent keeps running although its standard input has ended.", func(t *trial) {
			a := t.agent() // its stdin is at its end
			a.client().open()
		}},
}
