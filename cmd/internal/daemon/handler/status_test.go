//go:build unix

package handler

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStatusShowsFailedRuns(t *testing.T) {
	const script = `test "$SERF_USER_EVENT" = good`
	w := start(t, Options{}, "user="+script, "user:good=true")
	w.sendUserEvents("bad", "good", "bad", "bad")
	w.closeAndWait()
	got := w.Status()
	want := Status{
		Filters: "user", Script: script, Runs: 4, Failed: 3, FailedInRow: 2, LastError: "exit status 1", LastFailure: got[0].LastFailure,
	}
	if got[0] != want || want.LastFailure.IsZero() {
		t.Errorf("got %+v, want %+v with a time", got[0], want)
	}
	if want := (Status{Filters: "user:good", Script: "true", Runs: 1}); got[1] != want {
		t.Errorf("got %+v, want %+v", got[1], want)
	}
}

func TestStatusTellsRunsFromEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "query:deploy=deploy", "user=purge")
		started := w.simulate()
		result := w.startDirect("deploy", "")
		w.sendUserEvents("a")
		if got, status := started(), w.Status(); !status[0].ForRun || status[1].ForRun || status[1].RunningSince.IsZero() {
			t.Errorf("got %+v while %q run", status, got)
		}
		<-result
		w.closeAndWait()
	})
}

func TestStatusShowsHungRuns(t *testing.T) {
	w := start(t, Options{}, "sleep 1000")
	w.sendUserEvents("a", "b", "c")
	if got := w.Status()[0]; got.RunningSince.IsZero() || got.Queued != 2 || got.WaitingSince.IsZero() {
		t.Errorf("got %+v, want one run and two waiting events", got)
	}
	w = start(t, Options{Timeout: time.Millisecond}, "sleep 1000")
	w.sendUserEvents("a")
	w.closeAndWait()
	if got := w.Status()[0]; !got.RunningSince.IsZero() || got.LastError != "killed by the handler timeout" {
		t.Errorf("got %+v, want no run, and a timeout", got)
	}
}
