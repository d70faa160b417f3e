//go:build unix

package handler

import (
	"slices"
	"strings"
	"testing"

	"serf/cmd/internal/run/runhost"
)

func (w *world) releases() runhost.ReleaseScripts { return w.ForRuns() }

// install runs the handler release:http, and returns its output.
func (w *world) install() string {
	slot := w.releases().ReserveRelease(runhost.Script{Name: "http", ID: "7f", Payload: []byte("v1"), Signer: "ci", ReleaseKind: "new"})
	defer slot.Release()
	slot.Run(w.t.Context())
	output, _ := slot.Output()
	return string(output)
}

func TestReleaseScriptReadsTheVersionAsALine(t *testing.T) {
	for _, o := range []Options{{}, {JSON: true}} {
		w := start(t, o, "release:http=echo $SERF_EVENT $SERF_RUN_NAME $SERF_RUN_ID $SERF_RUN_SIGNER $SERF_RELEASE_KIND; cat")
		if got, want := w.install(), "release http 7f ci new\nv1\n"; got != want {
			t.Errorf("%+v: got %q, want %q", o, got, want)
		}
	}
}

func TestOnlyReleasesStartAReleaseHandler(t *testing.T) {
	w := start(t, Options{}, "release:http=true")
	for _, name := range []string{"http", "release:http"} {
		w.sendUserEvents(name)
		w.sendQuery(name, "")
		if m := w.ForRuns().Find(name); m.Handlers != 0 {
			t.Errorf("a run of %s finds %+v", name, m)
		}
	}
	w.closeAndWait()
	if got := w.Status()[0].Runs; got != 0 {
		t.Errorf("the script ran %d times", got)
	}
	if w.releases().ReserveRelease(runhost.Script{Name: "http"}) != nil {
		t.Error("closed handlers accept a release")
	}
}

func TestReloadChangesTheReleasedServices(t *testing.T) {
	w := start(t, Options{}, "release:http=a", "query:http=b", "release:api=c", "run:api=d")
	if got := w.releases().ReleaseServices(); !slices.Equal(got, []string{"api", "http"}) {
		t.Errorf("got %q", got)
	}
	w.set(Options{}, "run:http=a")
	if w.releases().ReserveRelease(runhost.Script{Name: "http", Signer: "ci"}) != nil {
		t.Error("a release starts a run: handler")
	}
}

func TestInvalidReleaseFilters(t *testing.T) {
	for specs, want := range map[string]string{
		"release=a":                     "needs the name of a service",
		"release:a*=a":                  "needs the name of a service",
		"release:http=":                 "needs a script",
		"user,release:http=a":           "must be the only filter",
		"release:http,run:deploy=a":     "must be the only filter",
		"release:http=a release:http=b": "has more than one handler",
	} {
		if _, err := ParseAll(strings.Fields(specs)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", specs, err, want)
		}
	}
	const script = "notify --labels web,release=1"
	if h, err := parse(script); err != nil || h.Script != script {
		t.Errorf("got %+v, %v", h, err)
	}
}

func TestEachFailedCatchUpCountsOnce(t *testing.T) {
	for _, script := range []string{"true", "false", "not-started"} {
		w := start(t, Options{}, "release:http="+script)
		for range 3 {
			if script != "not-started" {
				w.install()
			}
			w.releases().NoteCatchUp("http", "broken")
		}
		w.wantStats(map[string]uint64{"handler_runs_failed": 3})
		if s := w.Status()[0]; s.Runs != 3 || s.Failed != 3 || s.FailedInRow != 3 || s.LastError != "broken" {
			t.Errorf("%s: got %+v", script, s)
		}
		w.releases().NoteCatchUp("http", "")
		if s := w.Status()[0]; s.FailedInRow != 0 {
			t.Errorf("%s: got %+v after a success", script, s)
		}
	}
}
