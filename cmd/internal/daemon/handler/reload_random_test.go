//go:build unix

package handler

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"serf/agent/journal"
	"serf/eventbus"
)

// form is one version of a handler that an operator edits. Its script is the name of its program,
// between any wrapper and any option.
type form struct {
	program, wrapper, option, filters string
	since                             int // number of events before it was configured
}

func (f form) script() string { return strings.TrimSpace(f.wrapper + " " + f.program + " " + f.option) }

func (f form) matches(e eventbus.Event) bool {
	h, _ := parse(f.filters + "=" + f.script())
	return h.matches(e) > 0
}

// delivery is an event for one program. The event is the index in history.events.
type delivery struct {
	program string
	event   int
}

// history sends events and reloads handlers, and judges the scripts that start.
type history struct {
	*Handlers
	options       Options
	began         time.Time
	scriptOptions []string // from which the forms choose
	lines         *journal.Reader

	mu       sync.Mutex
	forms    []form
	allForms []form // of all configurations so far
	events   []eventbus.Event
	// owed has the handlers that matched an event at its arrival. The value is true if a later
	// configuration had no such match.
	owed map[delivery]bool
	// ranLaterHandler has the events that ran a handler which a reload after their arrival had
	// added.
	ranLaterHandler map[int]bool
	started         map[delivery]bool
	latest          map[string]int // by program: the latest user event that has started
	hangs           chan struct{}  // closing it kills the hung scripts
	problems        []string
	// oldEvents counts the events up to the latest one that a changed or removed handler has begun.
	oldEvents int
}

func newHistory(o Options) *history {
	h := &history{
		options: o, began: time.Now(), owed: make(map[delivery]bool), ranLaterHandler: make(map[int]bool),
		started: make(map[delivery]bool), latest: make(map[string]int), hangs: make(chan struct{}),
	}
	log := journal.New(journal.Options{})
	h.Handlers, h.lines = New(new(world), log), log.Subscribe(journal.Warn, 1<<14)
	h.run = h.runFake
	return h
}

func (h *history) runFake(ctx context.Context, r runRequest) runResult {
	words := strings.Fields(r.script)
	text, hungProgram, _ := strings.Cut(strings.TrimSpace(string(r.stdin)), " ")
	event, _ := strconv.Atoi(text)
	d := delivery{words[slices.IndexFunc(words, func(word string) bool { return slices.Contains(programs, word) })], event}
	end, killed := time.After(time.Second), h.noteStart(d, r.script)
	if hungProgram == d.program {
		end = nil
	}
	select {
	case <-end:
	case <-killed:
	case <-ctx.Done():
	}
	return runResult{err: errors.New("no response is needed")}
}

func (h *history) noteStart(d delivery, script string) (killed chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.events[d.event]
	if slices.ContainsFunc(h.allForms, func(f form) bool { return f.script() == script && f.matches(e) && f.since > d.event }) {
		h.ranLaterHandler[d.event] = true
	}
	isConfigured := slices.ContainsFunc(h.forms, func(f form) bool { return f.script() == script && f.matches(e) })
	if !isConfigured && d.event >= h.oldEvents {
		h.problems = append(h.problems, fmt.Sprintf("%v has started the old command %q", d, script))
	}
	if h.started[d] {
		h.problems = append(h.problems, fmt.Sprintf("%v has run twice", d))
	}
	h.started[d] = true
	// A query may start before its turn. Once handlers do not wait for each other, a new one can
	// overtake an old one that finishes its events.
	if e.Type == eventbus.User && h.options.wait() > time.Since(h.began) {
		if d.event < h.latest[d.program] {
			h.problems = append(h.problems, fmt.Sprintf("%v has run after event %d", d, h.latest[d.program]))
		}
		h.latest[d.program] = d.event
	}
	return h.hangs
}

var programs = []string{"alpha", "beta", "gamma"}

func (h *history) send(t *rapid.T) {
	e := eventbus.Event{Type: eventbus.User, Name: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "name")}
	if rapid.IntRange(0, 3).Draw(t, "kind") == 0 {
		e.Type, e.Deadline = eventbus.Query, time.Now().Add(4*time.Second)
	}
	hungProgram := rapid.SampledFrom(append([]string{"", "", ""}, programs...)).Draw(t, "hangs")
	h.mu.Lock()
	e.Payload = fmt.Appendf(nil, "%d %s", len(h.events), hungProgram)
	for _, f := range h.forms {
		if f.matches(e) {
			h.owed[delivery{f.program, len(h.events)}] = false
		}
	}
	h.events = append(h.events, e)
	h.mu.Unlock()
	h.Handle(e)
}

// reload keeps, changes, adds or removes the handler of each program, and changes their order.
func (h *history) reload(t *rapid.T) {
	var forms []form
	var specs []string
	h.mu.Lock()
	for _, program := range rapid.Permutation(programs).Draw(t, "order") {
		f := form{program: program, since: len(h.events)}
		i := slices.IndexFunc(h.forms, func(f form) bool { return f.program == program })
		switch edit := rapid.IntRange(0, 5).Draw(t, "edit"); {
		case edit == 0:
			delete(h.latest, program) // after its return, it is a new handler
			continue
		case edit <= 2 && i >= 0:
			f = h.forms[i]
		default:
			f.wrapper = rapid.SampledFrom([]string{"", "nice", "timeout 60 nice"}).Draw(t, "wrapper")
			f.option = rapid.SampledFrom(h.scriptOptions).Draw(t, "option")
			f.filters = rapid.SampledFrom([]string{"*", "user", "user:a", "user:b", "user:a,query", "query", "user:typo"}).Draw(t, "filters")
		}
		forms, specs = append(forms, f), append(specs, f.filters+"="+f.script())
	}
	h.noteRemovals(specs)
	h.forms, h.allForms = forms, append(h.allForms, forms...)
	for d := range h.owed {
		isKept := slices.ContainsFunc(forms, func(f form) bool { return f.program == d.program && f.matches(h.events[d.event]) })
		if !isKept {
			h.owed[d] = true
		}
	}
	h.mu.Unlock()
	handlers, err := ParseAll(specs)
	if err != nil {
		t.Fatal(err)
	}
	h.Set(handlers, h.options)
}

// noteRemovals updates h.oldEvents for the handlers that are not among specs.
func (h *history) noteRemovals(specs []string) {
	for _, f := range h.forms {
		for d := range h.started {
			if d.program == f.program && !slices.Contains(specs, f.filters+"="+f.script()) {
				h.oldEvents = max(h.oldEvents, d.event+1)
			}
		}
	}
}

func (h *history) killHung() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.hangs)
	h.hangs = make(chan struct{})
}

var dropWarning = regexp.MustCompile(`was not run for (\d+) more events: the handlers have changed`)

// checkLosses judges the deliveries that have not started.
func (h *history) checkLosses() {
	warned := 0
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for line, _, err := h.lines.Next(ctx); err == nil; line, _, err = h.lines.Next(ctx) {
		if m := dropWarning.FindStringSubmatch(line.Text); m != nil {
			n, _ := strconv.Atoi(m[1])
			warned += n
		}
	}
	lost := make(map[int]bool)
	for d, wasInterrupted := range h.owed {
		switch {
		case h.started[d]:
			// It has run.
		case !wasInterrupted:
			h.problems = append(h.problems, fmt.Sprintf("%v has not run, although its handler always matched", d))
		case !h.ranLaterHandler[d.event]:
			lost[d.event] = true
		}
	}
	if counted := h.Stats()["handler_events_dropped"]; len(lost) > warned || counted != uint64(warned) {
		h.problems = append(h.problems, fmt.Sprintf("the events %v are lost; %d are in warnings, and %d are counted", lost, warned, counted))
	}
}

// step does one thing that an operator or the cluster does.
func (h *history) step(t *rapid.T) {
	switch n := rapid.IntRange(0, 9).Draw(t, "step"); {
	case n < 5:
		h.send(t)
	case n < 7:
		h.reload(t)
	case n < 9:
		time.Sleep(rapid.SampledFrom([]time.Duration{time.Second, 3 * time.Second, 2 * WaitDefault}).Draw(t, "pause"))
	default:
		h.killHung()
	}
	synctest.Wait()
}

func TestReloadsNeitherRepeatNorReorderNorHideEvents(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		rapid.SyncTest(r, func(r *rapid.T) {
			h := newHistory(rapid.SampledFrom([]Options{{}, {Wait: -1}, {Concurrency: 2}}).Draw(r, "options"))
			h.scriptOptions = rapid.SampledFrom([][]string{{""}, {"-v", "-q"}}).Draw(r, "options of scripts")
			defer h.runs.Wait()
			defer h.kill()
			h.reload(r)
			for range rapid.IntRange(10, 60).Draw(r, "steps") {
				h.step(r)
			}
			for range 2 * len(programs) * (len(h.events) + 1) {
				h.killHung()
				time.Sleep(2 * time.Second)
			}
			synctest.Wait()
			h.checkLosses()
			if len(h.problems) > 0 || h.Queued() > 0 {
				r.Fatalf("%d events still wait\n%s", h.Queued(), strings.Join(h.problems, "\n"))
			}
		})
	})
}
