package release

import (
	"testing"
	"time"
)

// settle waits for the end of the install in progress.
func (b *bench) settle() {
	b.t.Helper()
	b.until(func() bool { return !b.IsActive() })
	b.run(sec)
	b.finished = nil
}

func TestServerAnnouncesTheVersionUntilItHasIt(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.playScript("")
	b.run(tick)
	want(t, "during its trial", b.shown.Installing, "v2")
	b.settle()
	want(t, "afterwards", b.shown.Installing+b.shown.Failed+b.shown.Undone, "")
}

func TestSetbackIsAnnouncedUntilTheNextRelease(t *testing.T) {
	type tags struct{ failed, undone string }
	undo := func(b *bench) {
		b.Undo(b.now, releaseOf(2))
		b.awaitScript()
		b.isBroken = false
		b.ScriptEnded(b.now, "")
		b.settle()
	}
	for name, c := range map[string]struct {
		play func(*bench)
		want tags
	}{
		"the script fails": {func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.playScript("exit status 1")
			b.playScript("")
			b.settle()
		}, tags{failed: "v2"}},
		"the agent crashes": {func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.awaitScript()
		}, tags{failed: "v2"}},
		"the version crashes later": {func(b *bench) {
			b.install(2, ForLease)
			b.isBroken = true
			b.run(5 * time.Second)
			undo(b)
		}, tags{failed: "v2"}},
		"another server fails": {func(b *bench) {
			b.install(2, ForLease)
			undo(b)
		}, tags{undone: "v2"}},
		"the command is killed, and the version crashes": {func(b *bench) {
			b.install(2, ForLease)
			b.isBroken = true
			b.awaitScript()
			b.isBroken = false
			b.ScriptEnded(b.now, "")
			b.settle()
		}, tags{failed: "v2"}},
		"the command is killed": {func(b *bench) {
			b.install(2, ForLease)
			b.playScript("")
			b.settle()
		}, tags{undone: "v2"}},
	} {
		b := newBench(t, installedState(1))
		c.play(b)
		for end, next := range map[string]func(*bench){
			"a notice": func(b *bench) { b.Notify(b.now, Notice{Stamp: releaseOf(3).Stamp, Version: "v3"}) },
			"a commit": func(b *bench) { b.Learn(b.now, recordOf(3)) },
		} {
			restarted := newBench(t, b.file)
			restarted.Notify(restarted.now, Notice{Stamp: releaseOf(2).Stamp, Version: "v2", HasEnded: true})
			restarted.run(tick)
			want(t, name, tags{restarted.shown.Failed, restarted.shown.Undone}, c.want)
			next(restarted)
			restarted.run(tick)
			want(t, name+", after "+end, tags{restarted.shown.Failed, restarted.shown.Undone}, tags{})
		}
	}
}
