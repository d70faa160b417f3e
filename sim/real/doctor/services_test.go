//go:build real

package doctor

import (
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

// shutDownService starts two members and a server of http, and shuts the server down.
func (w *world) shutDownService() (member, server agent, remedy string) {
	member = w.start(2)[0]
	server = w.start(1, "-tag=port_http=80")[0]
	_, err := server.Stop(syscall.SIGINT, process.Timeout)
	w.must(err)
	return member, server, w.diagnoseQuickly(member, "^warn service: no alive member offers http: its servers have left: n3 ")
}

func TestServicesAndValues(t *testing.T) {
	play(t, map[string]func(w *world){
		"shut-down": func(w *world) {
			member, server, _ := w.shutDownService()
			w.follow("if the service should run, start the agents on its servers")
			w.Join(server)
			w.cured(member, "-quick")
		},
		"retired": func(w *world) {
			member, _, remedy := w.shutDownService()
			w.paste(member, w.part(remedy, "remove each of its servers: (serf .*)"))
			w.cured(member, "-quick")
		},
		"unsaved-values": func(w *world) {
			a := w.start(1)[0]
			w.start(1, "-snapshot="+w.TempDir()+"/snapshot")[0].Run(w, "values", "-set", "db=db1")
			w.awaitFinding(a, "this agent does not save values")
			w.follow("give the agent a snapshot_path")
			w.restart([]agent{a}, "-snapshot="+w.TempDir()+"/snapshot")
			w.cured(a, "-quick")
		},
		"stale-values": func(w *world) {
			var m []agent
			for range 3 {
				m = append(m, w.start(1, "-snapshot="+w.TempDir()+"/snapshot")...)
			}
			m[0].MustRun(w, "values", "-set", "db=db1")
			m[2].Host.Filter("in tcp dport 7946 drop", "in tcp sport 7946 drop")
			m[0].Run(w, "values", "-set", "db=db2") // the third member does not confirm it
			w.awaitFinding(m[2], "the values on this agent may be outdated")
			if info := m[2].MustRun(w, "info"); !strings.Contains(info, "verdict = warn") || !strings.Contains(info, "n3: the values on this agent may be outdated") {
				w.Errorf("the verdict does not name the values:\n%s", info)
			}
			w.follow("allow TCP between the members")
			m[2].Host.Heal()
			w.cured(m[2])
			if got := m[2].MustRun(w, "values"); !strings.Contains(got, "db2") {
				w.Errorf("got the values %q, want db2", got)
			}
		},
	})
}
