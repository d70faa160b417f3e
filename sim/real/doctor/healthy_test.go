//go:build real

package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// healthy requires no problems on the agents, and lines that begin with each of want.
func (w *world) healthy(agents []agent, want ...string) {
	w.Helper()
	for _, a := range agents {
		// On a busy machine, a run can skip tests.
		process.Eventually(w, a.Node+" passes all tests", func() error {
			r := w.settle(a, nil)
			w.match(r)
			for _, line := range want {
				if !strings.Contains("\n"+describe(r.Checks...), "\n"+line) {
					return fmt.Errorf("no line begins with %q in\n%s", line, describe(r.Checks...))
				}
			}
			return nil
		})
	}
}

func TestHealthyClustersGetNoWarning(t *testing.T) {
	mixed := func(w *world, ours, theirs []string) {
		debian := w.Start(2, process.Theirs, theirs...)
		w.healthy(w.start(1, ours...), "ok peer: 2 of 2", "ok paths: other members can reach each other over UDP (1 pair tested)", "skip inbound", "skip timing")
		w.healthy(debian[:1], "skip agent: this agent does not support serf doctor")
	}
	play(t, map[string]func(w *world){
		"ours": func(w *world) {
			w.healthy(w.start(3, w.keyFlag(key1), "-cluster-label=prod", "-bind=0.0.0.0")[:2],
				"ok address: packets from 2 members", "ok peer: 2 of 2", "ok loss", "ok delay", "ok paths", "ok timing", "ok key",
				"ok inbound: 2 of 2 responding members can reach this agent over TCP", "ok inbound: 2 of 2 responding members can reach this agent over UDP")
		},
		"deploy-and-maintenance": func(w *world) {
			done := filepath.Join(w.TempDir(), "done")
			// The fourth server stays up, because a service without any server is a problem.
			m := w.start(4, "-tag=port_http=80", "-check=http=exec:true", "-event-handler=query:deploy=until [ -e "+done+" ]; do sleep 0.2; done")
			m[2].MustRun(w, "tags", "-set", "drain_http=disk")
			deploy, err := process.Start(m[0].Command(w.Context(), "run", "-name=n[123]", "-drain=1s", "-wait-healthy=1m", "-healthy-for=0", "deploy"))
			w.must(err)
			defer deploy.Kill()
			process.Eventually(w, "three members are drained", func() error {
				if list := m[0].MustRun(w, "members"); strings.Count(list, "deploying_http") < 3 {
					return errors.New(list)
				}
				return nil
			})
			w.healthy(m[:1])
			w.must(os.WriteFile(done, nil, 0o600))
			if status, err := deploy.Wait(process.Timeout); status != 0 || err != nil {
				w.Fatalf("the deploy ended with status %d and the error %v", status, err)
			}
			w.healthy(m[2:])
		},
		"mixed":           func(w *world) { mixed(w, nil, nil) },
		"mixed-encrypted": func(w *world) { mixed(w, []string{w.keyFlag(key1)}, []string{"-encrypt=" + key1}) },
		"behind-nat": func(w *world) {
			m := w.start(2)
			hidden := w.behindNAT("masquerade")
			w.forward(hidden, "7946/UDP and 7946/TCP")
			hidden.MustStart(w, "-advertise="+w.router.Addr, "-join="+m[0].Bind)
			w.must(m[1].AwaitMembers(w.Context(), 3, process.Timeout))
			w.healthy([]agent{hidden, m[0]}, "ok peer: 2 of 2", "ok inbound: 2 of 2 responding members can reach this agent over UDP")
		},
		"loopback-seeds": func(w *world) {
			h := w.network.NewHost()
			first := h.NewAgent(process.Ours, "first", "-bind=127.0.0.1:7946")
			first.MustStart(w)
			const list = "127.0.0.1:7946\n127.0.0.2:7946\n"
			for i, seed := range []string{"127.0.0.1:7946", "first/127.0.0.1:7946", "localhost:7946", "dns+localhost:7946",
				"file:" + w.file(list), "exec:cat " + w.file(list)} {
				a := h.NewAgent(process.Ours, "second", "-bind=127.0.0.2:7946", "-rpc-addr=127.0.0.2:7373")
				a.RPC = "127.0.0.2:7373"
				a.MustStart(w, "-retry-join="+seed)
				w.must(a.AwaitMembers(w.Context(), 2, process.Timeout))
				w.healthy([]agent{a, first}[:1+i/5], "ok peer: 1 of 1")
				a.Kill()
			}
		},
	})
}
