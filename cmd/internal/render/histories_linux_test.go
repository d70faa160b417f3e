//go:build real

package render

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/testutil"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of the random histories of load balancers")
	histories = flag.Uint64("histories", 3, "number of these histories for each program")
)

// A history draws faults in rounds, and requires that:
//   - with a pid file, the program never gets a primary back that the command has seen it leave;
//   - once the faults end, the program has the current servers and primary, even if it still
//     rejects another value;
//   - outside a retry, the program can start with the files.
func TestBalancersRecoverFromRandomFaults(t *testing.T) {
	all := maps.Clone(programs)
	// Like Caddy's, this command ends with the load, but it needs far less processor time.
	all["no pid file"] = programs["HAProxy without a master"].withoutPIDFile()
	for name, p := range all {
		for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				t.Parallel()
				r := rand.New(rand.NewPCG(seed, uint64(len(name))))
				h := newHistory(newBalancer(t, p), r)
				for range 3 {
					h.drawFaults()
					h.endOtherFaults()
					h.checkWithMistakes()
					h.correctMistakes()
				}
			})
		}
	}
}

// historyChildTimeout is the wait for a new child. A slow load outlasts it about half of the time.
const historyChildTimeout = 30 * moment

// switches are the files that make the reload command fail or hang, before or after its load.
var switches = []string{"broken", "stuck", "hook-fails", "hook-hangs"}

type history struct {
	*balancer // the first file
	random    *rand.Rand
	units     []*unit
	primary   int // the latest text of the value db
	edits     int

	// These are about the present round.
	hasBadValue   bool
	hasOtherFault bool // the command or another site has been broken
}

// unit is a file with its running command.
type unit struct {
	*balancer
	stop    func()
	watch   *primaryWatch
	hasTypo bool
	// hasLostGoodText reports that the command has exited while a mistake was in the file. The next
	// one does not know a text with which the program can start.
	hasLostGoodText bool
}

func newHistory(b *balancer, random *rand.Rand) *history {
	h := &history{balancer: b, random: random, units: []*unit{{balancer: b}}}
	t := &b.timing
	t.tick, t.poll = 3*moment, 3*moment
	t.check, t.sample, t.remind = time.Second, time.Hour, time.Hour
	t.childTimeout, t.boot = historyChildTimeout, historyChildTimeout
	// As with the defaults, the pauses between retries are much longer than a reload. Otherwise the
	// retries of one file would make each reload of the other fail.
	began := time.Now()
	testutil.Require(b.t, b.startError())
	pause := max(historyChildTimeout, 8*time.Since(began))
	hasSecondFile := !b.lacksPIDFile && random.IntN(3) == 0
	if hasSecondFile {
		pause = max(pause, time.Second) // the host may become busier than it is now
	}
	t.backoffMin, t.backoffMax, t.heldMin = pause/4, pause, pause
	t.stepBackMin, t.rejectedMax, t.jitter = 2*pause, 8*pause, pause
	// A real timeout would also kill each command that a busy machine has delayed.
	const hang = "{ sleep 0.6; kill -KILL $$; }"
	b.setReload("test ! -e broken && { test ! -e stuck || " + hang + "; } && " + b.lockedReload() +
		" && test ! -e hook-fails && { test ! -e hook-hangs || " + hang + "; }")
	if hasSecondFile {
		h.units = append(h.units, &unit{balancer: b.addSecondFile()})
	}
	for _, u := range h.units {
		u.watch = watchPrimary(u.balancer, len(h.units) == 1)
		u.stop = u.start()
	}
	for _, u := range h.units {
		u.awaitLastList()
	}
	return h
}

func (h *history) upTo(d time.Duration) time.Duration {
	return time.Duration(h.random.Int64N(int64(d)))
}

// note puts a step into the log that a failed test prints.
func (h *history) note(format string, args ...any) {
	for _, u := range h.units {
		fmt.Fprintf(&u.log, "-- "+format+"\n", args...)
	}
}

func (h *history) drawFaults() {
	for range 2 + h.random.IntN(5) {
		h.drawStep(h.units[h.random.IntN(len(h.units))])
		if h.random.IntN(3) > 0 {
			h.primary++
			h.note("db=%d", h.primary)
			h.values.set(h.t, fmt.Sprint("db=", h.primary))
		}
		if h.random.IntN(3) > 0 {
			w := []*web{&h.a, &h.b}[h.random.IntN(2)]
			w.isDrained.Store(!w.isDrained.Load())
		}
		time.Sleep(h.upTo(2 * historyChildTimeout))
	}
}

func (h *history) drawStep(u *unit) {
	switch h.random.IntN(12) {
	case 0, 1:
		h.note("slow loads")
		h.delayLoads(h.upTo(2 * historyChildTimeout))
	case 2, 3:
		h.stopUnit(u)
		u.stop = u.start()
	case 4:
		if !h.hasMistake() && !h.hasOtherFault { // otherwise the program could start during a retry
			h.restartProgram()
		}
	case 5:
		h.note("a typo in the template of %s", u.options.Out)
		u.hasTypo = true
		h.editTemplate(u)
	case 6:
		h.note("a bad value")
		h.hasBadValue = true
		h.values.set(h.t, fmt.Sprint("option=typo", h.primary))
	case 7:
		h.note("a typo in another site")
		h.hasOtherFault = true
		h.breakOtherSite()
	case 8:
		h.endOtherFaults()
	default:
		name := switches[h.random.IntN(len(switches))]
		h.note("%s", name)
		h.hasOtherFault = true
		testutil.WriteFile(h.t, h.path(name), "")
	}
}

func (h *history) hasTypo() bool { return h.units[0].hasTypo || h.units[len(h.units)-1].hasTypo }

func (h *history) hasMistake() bool { return h.hasTypo() || h.hasBadValue }

func (h *history) stopUnit(u *unit) {
	h.note("the command of %s stops", u.options.Out)
	u.watch.noteUnseenLoad(h.primary)
	u.stop()
	u.hasLostGoodText = u.hasLostGoodText || u.hasInFile("typo")
}

func (h *history) restartProgram() {
	h.note("the program restarts")
	for _, u := range h.units {
		u.watch.noteUnseenLoad(h.primary)
	}
	h.restart()
}

// editTemplate waits until the command has read the template again, so that its status is new.
func (h *history) editTemplate(u *unit) {
	h.edits++
	source := u.source + fmt.Sprintln("# edit", h.edits)
	if u.hasTypo {
		source = withTypo(source)
	}
	before := strings.Count(u.log.String(), "reread the template")
	u.edit(source)
	testutil.Eventually(h.t, "the template is reread", func() bool {
		return strings.Count(u.log.String(), "reread the template") > before
	})
}

func (h *history) endOtherFaults() {
	h.note("the other faults end")
	h.delayLoads(h.upTo(historyChildTimeout))
	h.repairOtherSite()
	for _, name := range switches {
		os.Remove(h.path(name))
	}
}

// checkWithMistakes checks the state in which only typos in templates and a bad value remain.
func (h *history) checkWithMistakes() {
	if h.lacksPIDFile && h.hasMistake() && (h.hasOtherFault || h.hasTypo()) {
		// The command cannot tell the second fault from a hook that fails. The manual has this remedy.
		h.editTemplate(h.units[0])
	}
	for _, u := range h.units {
		if h.hasTypo() && u.hasLostGoodText {
			return
		}
	}
	for _, u := range h.units {
		if u.hasTypo {
			u.awaitRejection()
			continue
		}
		u.awaitServed(h.primary)
		if h.hasBadValue {
			u.awaitHeldOption()
		}
	}
	if !h.hasMistake() {
		return
	}
	for _, u := range h.units {
		h.stopUnit(u) // this ends a retry
	}
	if err := h.startError(); err != nil {
		h.t.Fatalf("the program cannot start with the files that stay in place: %v", err)
	}
	for _, u := range h.units {
		u.stop = u.start()
	}
}

func (h *history) correctMistakes() {
	h.note("the mistakes are corrected")
	for _, u := range h.units {
		if u.hasTypo {
			u.hasTypo = false
			h.editTemplate(u)
		}
	}
	for _, u := range h.units {
		u.awaitServed(h.primary) // in spite of a bad value
	}
	h.values.set(h.t, "option=")
	for _, u := range h.units {
		testutil.Eventually(h.t, "no change is pending", func() bool { return len(u.storedState().Pending) == 0 })
		u.awaitLastList()
		u.awaitServed(h.primary)
		u.hasLostGoodText = false
	}
	h.hasBadValue = false
	h.hasOtherFault = false
}

// awaitRejection waits until the present template is known to be at fault. The status may still be
// about the one before it.
func (b *balancer) awaitRejection() {
	b.t.Helper()
	source, err := os.ReadFile(b.options.Template)
	testutil.Require(b.t, err)
	testutil.Eventually(b.t, "the template of "+b.options.Out+" is rejected", func() bool {
		rejected := b.storedState().Rejected
		return rejected != nil && rejected.Template == digest(source)
	})
}

// awaitHeldOption waits until each text that the value option has had is known to be bad. An
// earlier one gets its first attempt only after the latest has failed.
func (b *balancer) awaitHeldOption() {
	b.t.Helper()
	b.awaitStatus(`option="typo`)
	isUntried := func(c *pendingChange) bool { return c.Texts["option"] != "" && !c.hasFailed() }
	testutil.Eventually(b.t, "each bad value has failed", func() bool {
		return !slices.ContainsFunc(b.storedState().Pending, isUntried)
	})
}

func (b *balancer) storedState() (s state) {
	content, _ := os.ReadFile(statePath(b.options.Out))
	_ = json.Unmarshal(content, &s)
	return s
}

// primaryWatch fails the test if a new worker has a lower value of db than the command has seen the
// program load. The command must see each load that it causes. Its stored state shows which of the
// other loads it knows: those of a second file, and those around a restart of either side.
type primaryWatch struct {
	b       *balancer
	isAlone bool // the program has no second file

	mu     sync.Mutex
	unseen int // up to this value, loads may have escaped the command
	seen   int
	seenAt uint64 // workers that have started after this tick must have seen
}

func watchPrimary(b *balancer, isAlone bool) *primaryWatch {
	w := &primaryWatch{b: b, isAlone: isAlone, unseen: -1}
	if b.lacksPIDFile {
		return w
	}
	var group sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	group.Go(func() {
		for sleep(ctx, 4*moment) && w.look() {
		}
	})
	b.t.Cleanup(func() {
		stop()
		group.Wait()
	})
	return w
}

// noteUnseenLoad is called before a load of at most primary that the command need not notice.
func (w *primaryWatch) noteUnseenLoad(primary int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unseen = primary
	w.seen = 0 // the load in progress may be the latest one
}

// look reports whether the rule still holds.
func (w *primaryWatch) look() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if stored, _ := strconv.Atoi(w.b.storedState().Worked["db"]); stored > w.seen {
		w.seen = stored
		w.seenAt = currentTick(w.b.t)
	}
	r := w.b.request()
	startedAt := startTick(r.pid)
	if r.db < w.seen && startedAt > w.seenAt {
		fmt.Fprintf(&w.b.log, "-- db=%d has returned\n", r.db)
		w.b.t.Errorf("%s has db=%d again, after db=%d", w.b.options.Out, r.db, w.seen)
		return false
	}
	if w.isAlone && r.db > max(w.seen, w.unseen) && startedAt != 0 {
		w.seen = r.db
		w.seenAt = startedAt
	}
	return true
}

// currentTick returns the present time on the clock of startTick.
func currentTick(t *testing.T) uint64 {
	marker, err := os.StartProcess("/bin/true", []string{"true"}, &os.ProcAttr{})
	if err != nil {
		t.Error(err)
		return 0
	}
	defer marker.Wait()
	return startTick(marker.Pid)
}

// startTick returns when a process has started, in ticks since the boot, or 0 if it is gone.
func startTick(pid int) uint64 {
	const startField = 19 // after the name
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	if len(fields) <= startField {
		return 0
	}
	tick, _ := strconv.ParseUint(fields[startField], 10, 64)
	return tick
}
