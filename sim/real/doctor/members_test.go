//go:build real

package doctor

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	library "serf/agent"
	"serf/sim/real/process"
	"serf/swim"
)

func TestFailedMembersAreToldApart(t *testing.T) {
	play(t, map[string]func(w *world){
		"killed": func(w *world) {
			m := append(w.start(2), w.start(1, "-node=it's $(gone)")...)
			m[2].Kill()
			a := w.witness(m[2], m[:2]...)
			const want = "^fail peer: it's.*host is refusing connections: the agent has stopped.*; .* last failed .*agent stopped"
			w.paste(a, w.part(w.match(w.settle(a, []string{m[2].Node}, want), want), "serf force-leave .*"))
			w.cured(a)
		},
		"only-in-the-snapshot": func(w *world) {
			// One of our agents would take the member from the snapshot, and list it as failed.
			w.Start(1, process.Theirs)
			a := w.start(1, "-snapshot="+w.file("alive: gone "+w.network.NewHost().Addr+":7946\n"))[0]
			w.AwaitAgreement()
			w.match(w.examine(a, "-quick", "gone"), "^fail peer: gone: in this agent's snapshot")
			w.paste(a, w.part(w.diagnose(a, "^warn peer: gone: in this agent's snapshot.* => .*missed a rotation"), "serf force-leave .*"))
			w.cured(a)
		},
		"name-like-a-flag": func(w *world) {
			m := append(w.start(2), w.start(1, "-node=-x")...)
			m[2].Kill()
			w.awaitFailure(m[0], m[2])
			w.paste(m[0], w.part(w.diagnose(m[0], "^warn peer: -x "), "serf force-leave .*"))
			w.cured(m[0])
		},
		"two-causes": func(w *world) {
			m := w.start(4)
			m[2].Kill()
			w.awaitFailure(m[0], m[2])
			m[3].Host.SetCarrier(false)
			w.awaitFailure(m[0], m[3])
			w.diagnose(m[0], "^fail peer: n3 ", "^fail peer: n4 ")
		},
		"shut-down": func(w *world) {
			m := w.start(3)
			m[2].Kill()
			a := w.witness(m[2], m[:2]...)
			m[2].Host.SetCarrier(false)
			w.diagnose(a, "^warn peer: n3 .*as after a shutdown")
			w.follow("check that the host is up and connected")
			m[2].Host.SetCarrier(true)
			w.Join(m[2])
			w.cured(a)
		},
		"others-gone-for-good": func(w *world) {
			m := w.start(4)
			for _, a := range m[1:] {
				a.Host.SetCarrier(false)
				a.Kill()
			}
			for _, a := range m[1:] {
				w.awaitFailure(m[0], a)
			}
			remedy := w.diagnoseQuickly(m[0], "^fail cluster: this agent is isolated", "^fail peer: ")
			for _, a := range m[1:] {
				w.paste(m[0], strings.Replace(w.part(remedy, "serf force-leave -prune NAME"), "NAME", a.Node, 1))
			}
			w.start(1)
			w.cured(m[0])
		},
		"several-gone-for-good": func(w *world) {
			m := w.start(5)
			for _, a := range m[2:] {
				a.Kill()
				w.awaitFailure(m[0], a)
			}
			remedy := w.diagnose(m[0], "^warn cluster: 3 members .*not pruned", "^fail peer: ")
			w.paste(m[0], w.part(remedy, "serf force-leave -prune n3 n4 n5"))
			w.cured(m[0])
		},
		"all-others-killed": func(w *world) {
			m := w.start(3)
			m[1].Kill()
			m[2].Kill()
			w.awaitFailure(m[0], m[1])
			w.awaitFailure(m[0], m[2])
			w.diagnose(m[0], "^fail peer: 2 members .*the agent has stopped.*2 of them failed within.* => .*start it")
			w.follow("if the agent is not running")
			w.Join(m[1:]...)
			w.cured(m[0])
		},
		"crash-loop": func(w *world) {
			m := w.start(3)
			// An agent that has got only reports cannot tell a crash from a lost link.
			crashes, sawRefusal := 0, false
			for ; crashes < 3 || !sawRefusal; crashes++ {
				if crashes == 20 {
					w.Fatal("n1 has never seen that n3 had stopped")
				}
				if len(w.Delays("EventMemberFailed: n3", 2, process.Timeout, m[2].Kill)) < 2 {
					w.Fatal("the failure was not detected")
				}
				sawRefusal = sawRefusal || w.hasSeenStop(m[0], m[2])
				w.Join(m[2])
				w.AwaitAgreement()
			}
			w.diagnose(m[0], fmt.Sprintf("^fail failures: n3 .*failed %d times in the last hour", crashes))
			w.diagnose(m[2], fmt.Sprintf("^fail failures: this agent has failed %d times", crashes))
		},
		"frozen": func(w *world) {
			m := w.start(3)
			w.must(m[2].Signal(syscall.SIGSTOP))
			w.awaitFailure(m[0], m[2])
			w.diagnose(m[2], "^fail agent: .*the agent may be frozen")
			remedy := w.diagnose(m[0], "^fail peer: n3 .*the agent may be frozen")
			pid, _ := strconv.Atoi(w.part(w.paste(m[2], w.part(remedy, `ss -ltnp '[^']*'`)), `pid=(\d+)`))
			if pid != m[2].PID() {
				w.Fatalf("the remedy names the process %d, want %d", pid, m[2].PID())
			}
			w.paste(m[2], strings.Replace(w.part(remedy, "kill -CONT PID"), "PID", strconv.Itoa(pid), 1))
			m[2].AwaitLog(w, "process stalled for ")
			process.Eventually(w, "doctor warns of the stall", func() error {
				if text := describe(w.examine(m[2], "-quick").Checks...); !strings.Contains(text, "warn delay: this agent stalled for") {
					return errors.New(text)
				}
				return nil
			})
			w.cured(m[0])
		},
		"unplugged": func(w *world) {
			m := w.start(3, "-bind=0.0.0.0")
			m[2].Host.SetCarrier(false)
			w.diagnose(m[2], "^fail address: eth0.* is not connected => .*check its cable")
			// The kernel may already have given up the neighbour.
			w.diagnose(m[0], "peer: n3 .*(host may be down or disconnected|the network cannot find its host).*other members get no response either")
			m[0].Host.IP("neigh flush dev eth0")
			w.diagnose(m[0], "peer: n3 .*the network cannot find its host")
			m[2].Host.SetCarrier(true)
			w.cured(m[0])
		},
		"link-down": func(w *world) {
			m := w.start(2)
			m[1].Host.IP("link set eth0 down")
			remedy := w.diagnoseQuickly(m[1], "^fail address: eth0.* is not connected", "maybe peer: ")
			w.paste(m[1], w.part(remedy, `ip link set \S+ up`))
			w.cured(m[1])
		},
		// Packets wait in the send buffer of the gossip socket while their neighbour is looked up.
		"many-unplugged": func(w *world) {
			m := w.start(11)
			for _, a := range m[3:] {
				a.Host.SetCarrier(false)
			}
			for _, a := range m[:3] {
				a.Host.IP("neigh flush dev eth0")
			}
			w.diagnose(m[0], "^fail peer: 8 members .*no contact")
			if log := m[0].Log(); strings.Contains(log, "failed to send") {
				w.Errorf("the test has disturbed the agent:\n%s", log)
			}
		},
		"other-program": func(w *world) {
			m := w.start(3, w.keyFlag(key1))
			m[2].Kill()
			stop := w.serveHTTP(m[2])
			w.diagnose(m[0], "peer: n3 .*a program that does not speak the gossip protocol responds on its port")
			stop()
			w.Join(m[2])
			w.cured(m[0])
		},
		"successor": func(w *world) {
			m := w.start(3)
			w.restart(m[2:], "-node=successor")
			w.awaitFailure(m[0], m[2])
			w.paste(m[0], w.part(w.diagnose(m[0], "peer: n3 .*its address now leads to successor"), `serf force-leave -prune \w+`))
			w.cured(m[0])
		},
		"same-name": func(w *world) {
			m := w.start(3, "-disable-name-resolution")
			same := w.Add(process.Ours, "-node=n2", "-disable-name-resolution")
			same.MustStart(w, "-join="+m[0].Bind)
			w.diagnose(same, "conflict: .*set a unique -node")
			w.diagnose(m[0], "conflict: .*set a unique -node")
			w.follow("set a unique -node")
			w.restart([]agent{same}, "-node=unique")
			w.cured(same)
		},
		"clone-exits": func(w *world) {
			m := w.start(3)
			clone := w.Add(process.Ours, "-node=n2")
			clone.MustStart(w, "-join="+m[0].Bind)
			clone.AwaitLog(w, "minority in name conflict resolution, quiting")
			clone.Kill()
			w.diagnose(m[0], "^warn conflict: .*a second agent with this name has exited.*set a unique -node")
			w.follow("set a unique -node")
			w.restart([]agent{clone}, "-node=unique")
			w.cured(m[0])
		},
		"not-admitted": notAdmitted,
	})
}

// notAdmitted joins a program that rejects the agent after it has replied to the push/pull.
func notAdmitted(w *world) {
	var admits atomic.Bool
	cfg := library.Default("server")
	cfg.Bind = netip.MustParseAddrPort(process.LoopbackSubnet(w) + ".1:0")
	cfg.Cluster.Swim.Admit = func(i *swim.Info) error {
		if i.Name == "guest" && !admits.Load() {
			return errors.New("not a server")
		}
		return nil
	}
	server, err := library.Start(cfg)
	w.must(err)
	defer server.Shutdown()
	guest := process.OnLoopback(w, process.Ours, "guest")
	guest.MustStart(w, "-join="+server.LocalAddr().String())
	remedy := w.diagnose(guest, "^fail views: server .*responds, but does not list this agent")
	admits.Store(true)
	// The next push/pull would also cure this, so the command must report a join.
	w.part(w.paste(guest, w.part(remedy, `serf join [^;]+`)), "Successfully joined")
	w.cured(guest)
}
