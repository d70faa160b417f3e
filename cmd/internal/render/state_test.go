package render

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/shared/file"
	"serf/cmd/internal/render/serverlist"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// storedState is a file of version 1. An upgrade of the package must be able to read it.
const storedState = `{"Version":1,"Services":{"http":{"Ready":true,"Last":[{"Name":"a","Addr":"10.0.0.1:80"}],
"Known":{"a":{"Name":"a","Addr":"[fd00::1]:80","Tags":{"t":"7"},"Gossip":"[fd00::1]:7946","Claim":"announced",
"Left":false,"Seen":"2026-01-01T00:00:00Z","Needed":"2026-01-01T00:00:00Z","Passes":true}}}},
"Hosts":{"Ready":true,"Known":{"b":{"Name":"b","Addr":"10.0.0.2:7946","Seen":"2026-01-01T00:00:00Z"}}}}`

// stateReader returns a function that renders a stored state without an agent.
func stateReader(t testing.TB) func(content string) (text string, _ error) {
	l, err := layoutOf(t, allFields+`{{range members}}{{.Node}} {{.Address}} x 1`+"\n{{end}}")
	testutil.Require(t, err)
	c, err := parseChecks([]string{"http=tcp"})
	testutil.Require(t, err)
	return func(content string) (string, error) {
		r := renderer{checks: c, layout: l, state: newState(c, nil), log: newReporter(printLines(io.Discard), time.Hour)}
		r.samplers = newSamplers(c, fastTiming)
		err := r.state.decode([]byte(content))
		d := r.decide(time.Date(2026, 1, 1, 1, 0, 0, 0, time.UTC), serverlist.View{}, true)
		r.accept(l.fill(context.Background(), d.input))
		if r.page == nil {
			return "", err
		}
		return string(r.page.text), err
	}
}

func TestOnlyAValidStateIsUsed(t *testing.T) {
	read := stateReader(t)
	text, err := read(storedState)
	testutil.Require(t, err)
	testutil.Want(t, "text", text, "a [fd00::1]:80 7 7\nb 10.0.0.2 x 1\n")
	for _, tt := range []struct{ old, new, want string }{
		{`"Version":1`, `"Version":2`, "unknown version"},
		{`"Version":1`, `"Version":1,"Tags":{"zone":"a"}`, "a different -tag"},
		{`::1]:80`, `::1%; x]:80`, "invalid"},
		{`10.0.0.1:80`, ``, "invalid"},
		{`10.0.0.2:7946`, ``, "invalid"},
		{`"Known":{`, `"Known":{"x":null,`, "invalid"},
		{`"Services":{`, `"Services":{"x":null,`, "invalid"},
	} {
		text, err := read(strings.Replace(storedState, tt.old, tt.new, 1))
		wantError(t, err, tt.want)
		testutil.Want(t, "text", text, "")
	}
}

func FuzzState(f *testing.F) {
	f.Add(storedState)
	read := stateReader(f)
	f.Fuzz(func(t *testing.T, content string) {
		text, err := read(content)
		if (err != nil && text != "") || !safeLines.MatchString(text) {
			t.Errorf("got %q, %v", text, err)
		}
	})
}

// The files in testdata/release are a template with all examples of an early build, and the state
// and the output that this build has written for it.
func TestStoredStateGivesTheSameText(t *testing.T) {
	const dir = "testdata/release/"
	c := checks{"http": nil, "memcached": nil, "new": nil}
	s := newState(c, nil)
	testutil.Require(t, s.load(dir+"state.json"))
	r := renderer{checks: c, state: s, log: newReporter(printLines(io.Discard), time.Hour)}
	r.samplers = newSamplers(c, fastTiming)
	input := r.decide(s.Hosts.Known["web3"].Seen, serverlist.View{}, true).input
	textOf := func(path string) string {
		l, err := readLayout(t.Context(), path, c, time.Hour)
		testutil.Require(t, err)
		p, err := l.fill(t.Context(), input)
		testutil.Require(t, err)
		return string(p.text)
	}
	wantFile(t, dir+"out", textOf(dir+"template"))
	examples, _ := filepath.Glob("../../serf/dist/render/*.tmpl")
	examples = slices.DeleteFunc(examples, func(path string) bool { return filepath.Base(path) == "wireguard.tmpl" }) // it is newer
	testutil.Want(t, "examples", len(examples), 6)
	// An upgrade gives sites that use the examples directly this line, and no other change.
	added := regexp.MustCompile(`(?m)^  timeout check .*\n`)
	for _, path := range examples {
		if text := added.ReplaceAllString(textOf(path), ""); !strings.Contains(textOf(dir+"template"), text) {
			t.Errorf("%s gives a new text:\n%s", path, text)
		}
	}
}

// The build 27774a74 has written the files in testdata/values. It has printed the defaults for
// allow=10.1.0.0/16,10.2.0.0/16 and for version=1.4.2+build5.
func TestStoredValuesWithoutAHistoryAreKept(t *testing.T) {
	const dir = "testdata/values/"
	c := checks{"http": nil}
	s := newState(c, nil)
	testutil.Require(t, s.load(dir+"state.json"))
	l, err := readLayout(t.Context(), dir+"template", c, time.Hour)
	testutil.Require(t, err)
	r := renderer{checks: c, layout: l, state: s, log: newReporter(printLines(io.Discard), time.Hour)}
	r.samplers = newSamplers(c, fastTiming)
	input := r.decide(s.Hosts.Known["web1"].Seen, serverlist.View{}, true).input
	p, err := l.fill(t.Context(), input)
	testutil.Require(t, err)
	wantFile(t, dir+"out", strings.Replace(string(p.text), "version 1.4.2+build5\n", "version 1\n", 1))
	testutil.Want(t, "version", p.asked["version"], "1.4.2+build5")
	wantError(t, p.skipped.problem(), `cannot use allow="10.1.0.0/16,10.2.0.0/16"`)
}

func TestEachStoredFieldOutlastsARestart(t *testing.T) {
	c := checks{"http": nil}
	s := newState(c, nil)
	testutil.Require(t, s.load("testdata/release/state.json"))
	s.InFile = []string{"http"}
	s.Rights = new(file.Rights)
	s.Worked = map[string]string{"x": "1"}
	s.Pending = []*pendingChange{{Texts: map[string]string{"x": "2"}, Failures: 1}}
	s.Rejected = &rejection{Template: "a", Restored: "b"}
	s.Loaded = "c"
	s.LoadedValues = []string{}
	s.Services["http"].WasEmptied = true
	first, second := filepath.Join(t.TempDir(), "first"), filepath.Join(t.TempDir(), "second")
	testutil.Require(t, s.save(first))

	s = newState(c, nil)
	testutil.Require(t, s.load(first))
	testutil.Require(t, s.save(second))
	testutil.WantEqual(t, "the state", readFields(t, second), readFields(t, first))
}

func readFields(t *testing.T, path string) (fields map[string]any) {
	content, err := os.ReadFile(path)
	testutil.Require(t, err)
	testutil.Require(t, json.Unmarshal(content, &fields))
	return fields
}

// The build de4735e3 has written the files in testdata/held. Its program has rejected upload=50MB.
func TestStoredHeldValueStaysOutOfTheFile(t *testing.T) {
	const dir = "testdata/held/"
	c := checks{"http": nil}
	s := newState(c, map[string]string{})
	testutil.Require(t, s.load(dir+"state.json"))
	path := filepath.Join(t.TempDir(), "state")
	testutil.Require(t, s.save(path))
	want := readFields(t, dir+"state.json")
	delete(want, "Values") // they follow from Worked and Pending
	want["LoadedValues"] = []any{valuetable.AnyName}
	testutil.WantEqual(t, "the saved state", readFields(t, path), want)

	s.holdStored(time.Now(), defaultTiming)
	wantError(t, s.problem(), `the reload failed with upload="50MB"`)
	l, err := readLayout(t.Context(), dir+"template", c, time.Hour)
	testutil.Require(t, err)
	r := renderer{checks: c, layout: l, state: s, log: newReporter(printLines(io.Discard), time.Hour)}
	r.samplers = newSamplers(c, fastTiming)
	p, err := l.fill(t.Context(), r.decide(s.Services["http"].Known["web1"].Seen, serverlist.View{}, true).input)
	testutil.Require(t, err)
	wantFile(t, dir+"out", string(p.text))
}

func TestStoredStateGetsTheValuesOfItsUnchangedTemplate(t *testing.T) {
	for edit, want := range map[string]string{"": "upload", "# edited": valuetable.AnyName} {
		s := newSite(t)
		template, err := os.ReadFile("testdata/held/template")
		testutil.Require(t, err)
		stored, err := os.ReadFile("testdata/held/state.json")
		testutil.Require(t, err)
		testutil.WriteFile(t, s.options.Template, string(template)+edit)
		testutil.WriteFile(t, statePath(s.options.Out), string(stored))
		r, err := newRenderer(t.Context(), s.options, s.timing, printLines(&s.log))
		testutil.Require(t, err)
		k := newKeeper(s.options, s.timing, r, reading{})
		k.load()
		testutil.Want(t, "has "+want, slices.Contains(k.state.LoadedValues, want), true)
	}
}
