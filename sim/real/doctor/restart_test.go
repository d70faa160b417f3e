//go:build real

package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/agent/doctor"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// startLimited starts two members. Doctor advises a restart of a, which has few file descriptors.
// a has joined by a command, and keys are its configuration, with SEED for the address of seed.
func (w *world) startLimited(keys string, args ...string) (a, seed agent) {
	seed = w.start(1)[0]
	a = w.Add(process.Ours, append(args, "-config-file="+w.file(""))...)
	a.Wrapper = append(a.Wrapper, "prlimit", "--nofile=512")
	w.setKeys(a, keys)
	a.MustStart(w)
	a.MustRun(w, "join", seed.Bind)
	w.AwaitAgreement()
	return a, seed
}

func (w *world) setKeys(a agent, keys string) {
	w.configure(a, "{"+strings.ReplaceAll(keys, "SEED", w.Agents[0].Bind)+"}")
}

// risks requires that the findings "restart" contain these texts, in this order, and that the
// advice to restart begins with them.
func (w *world) risks(a agent, want ...string) {
	w.Helper()
	checks := w.examine(a, "-quick").Checks
	risks := slices.DeleteFunc(slices.Clone(checks), func(c doctor.Check) bool { return c.ID != "restart" })
	advice := checks[slices.IndexFunc(checks, func(c doctor.Check) bool { return c.ID == "descriptors" })].Remedy
	areNamed := slices.EqualFunc(risks, want, func(c doctor.Check, text string) bool { return strings.Contains(c.Text, text) })
	if !areNamed || strings.HasPrefix(advice, riskyRestart) != (len(want) > 0) {
		w.Fatalf("want the risks %q, got\n%s", want, describe(checks...))
	}
}

// restartSafely requires that no risk is left, and restarts a as a service manager does.
func (w *world) restartSafely(a agent) {
	w.Helper()
	w.risks(a)
	w.stop(a)
	a.Wrapper = a.Host.Wrapper()
	a.MustStart(w)
	w.cured(a, "-quick")
}

func (w *world) stop(a agent) {
	w.must(a.Signal(os.Interrupt))
	_, err := a.Wait(process.Timeout)
	w.must(err)
}

func (w *world) awaitTag(a agent, tag string) {
	w.Helper()
	process.Eventually(w, "the tag "+tag, func() error {
		if out := a.MustRun(w, "members", "-name="+a.Node); !strings.Contains(out, tag) {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}

func TestRisksOfARestart(t *testing.T) {
	const joins = `"retry_join": ["SEED"]`
	play(t, map[string]func(w *world){
		"unsaved-tags": func(w *world) {
			a, _ := w.startLimited(joins+`, "tags": {"port_http": "80", "dc": "a", "v": "1"}`, "-check=http=exec:true")
			w.risks(a)
			w.Agents[0].MustRun(w, "tags", "-set", "port_http=80") // another server stays in service
			a.MustRun(w, "tags", "-set", "drain_http=disk", "-delete", "dc")
			w.risks(a, "tags: dc, drain_http; this would end a drain")
			w.follow("write the current tags to the configuration")
			w.setKeys(a, joins+`, "tags": {"port_http": "80", "drain_http": "disk", "v": "2"}`)
			w.restartSafely(a)
			w.awaitTag(a, "drain_http=disk")
		},
		"new-tags-file": func(w *world) {
			a, _ := w.startLimited(joins + `, "tags": {"role": "web"}`)
			path := filepath.Join(w.TempDir(), "tags.json")
			w.setKeys(a, fmt.Sprintf(`%s, "tags_file": %q`, joins, path))
			w.risks(a, "tags: role")
			w.follow("write the current tags to the tags file")
			testutil.WriteFile(w, path, `{"role": "web"}`)
			w.restartSafely(a)
			w.awaitTag(a, "role=web")
		},
		"nothing-to-join": func(w *world) {
			a, _ := w.startLimited("")
			snapshot := fmt.Sprintf(`"snapshot_path": %q, "rejoin_after_leave": true`, filepath.Join(w.TempDir(), "snapshot"))
			for _, keys := range []string{"", snapshot, `"start_join": ["` + a.Bind + `"]`, `"retry_join": ["127.0.0.1:1"]`} {
				w.setKeys(a, keys)
				w.risks(a, "might not rejoin")
			}
			w.setKeys(a, fmt.Sprintf(`"retry_join": [%q]`, w.part(w.advice, `add (\S+) to retry_join`)))
			w.restartSafely(a)
		},
		"retired-seed": func(w *world) {
			a, seed := w.startLimited(`"start_join": ["SEED"]`)
			other := w.start(1)[0]
			w.risks(a)
			w.stop(seed)
			w.risks(a, "no address in start_join", "might not rejoin")
			w.setKeys(a, joins+`, "retry_max_attempts": 1`)
			w.risks(a, "no address in retry_join", "might not rejoin")
			w.setKeys(a, fmt.Sprintf(`"start_join": ["SEED"], "retry_join": [%q]`, other.Bind))
			w.risks(a, "no address in start_join")
			w.follow("move the addresses from start_join", "remove retry_max_attempts")
			w.setKeys(a, fmt.Sprintf(`"retry_join": ["SEED", %q]`, other.Bind))
			w.risks(a)
			w.stop(a)
			a.Wrapper = a.Host.Wrapper()
			a.MustStart(w)
			w.AwaitAgreement()
			w.restart([]agent{seed}, "-retry-join="+other.Bind)
			w.cured(a, "-quick")
		},
		"seed-outside-the-cluster": func(w *world) {
			a, _ := w.startLimited(joins)
			foreign := w.Add(process.Ours, "-encrypt="+key1)
			foreign.MustStart(w)
			for _, address := range []string{foreign.Bind, "exec:false"} {
				w.setKeys(a, fmt.Sprintf(`"start_join": [%q]`, address))
				w.risks(a, "no address in start_join", "was not tested")
				w.setKeys(a, fmt.Sprintf(`"retry_join": [%q, "SEED"]`, address))
				w.risks(a)
			}
		},
		"changes-on-disk": func(w *world) {
			a, _ := w.startLimited(joins)
			for keys, risk := range map[string]string{
				`,`:                             "configuration has errors",
				`"http_addr": "` + a.RPC + `"`:  "would",
				`"advertise": "10.91.9.99"`:     "old values for: advertise",
				`"cluster_label": "prod"`:       "skips a step",
				`"encrypt_key": "` + key1 + `"`: "now has an encryption key",
			} {
				w.setKeys(a, joins+", "+keys)
				w.risks(a, risk)
			}
		},
		"run-in-progress": func(w *world) {
			busy := w.file("")
			a, _ := w.startLimited(joins, "-event-handler=query:deploy=echo >"+busy+".begun; while test -e "+busy+"; do sleep 0.2; done")
			run := a.Command(w.Context(), "run", "-node="+a.Node, "deploy")
			w.must(run.Start())
			process.Eventually(w, "the script runs", func() error { _, err := os.Stat(busy + ".begun"); return err })
			w.risks(a, "interrupt a run")
			w.must(os.Remove(busy))
			w.must(run.Wait())
			w.risks(a)
		},
		"no-advice": func(w *world) {
			a := w.start(2)[0]
			a.MustRun(w, "tags", "-set", "role=web")
			w.diagnoseQuickly(a)
		},
	})
}
