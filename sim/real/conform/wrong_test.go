//go:build real

package conform

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var buildWrong = flag.Bool("wrong", false, "build the wrong agents, and test that checks find them")

// wrongAgent is this project's agent with one small change.
type wrongAgent struct {
	what    string
	section section // of Protocol that the change violates
	file    string
	edits   []string // old and new texts
	fails   []string // checks of that section
}

var wrongAgents = []wrongAgent{
	{"checksums are not verified", inChecksums, "transport/envelope/wrapper.go",
		[]string{"return nil, ErrChecksum\n\t}\n\treturn payload", "return payload, nil\n\t}\n\treturn payload"},
		[]string{"TestGossip/7/wrong-checksum-is-dropped"}},
	{"names in pings ignore the case", inPings, "swim/internal/ping/ping.go",
		[]string{"!bytes.Equal(m.Node, pg.env.NameBytes())", "!bytes.EqualFold(m.Node, pg.env.NameBytes())"},
		[]string{"TestGossip/4.1/names-are-case-sensitive"}},
	{"an alive message with a known incarnation is applied", inStates, "swim/internal/judge/judge.go",
		[]string{"!isSelf && c.incarnation == r.Incarnation()", "false"},
		[]string{"TestGossip/12.2/equal-incarnation-changes-nothing"}},
	{"old helpers are asked for nacks", inIndirect, "swim/internal/ping/check.go",
		[]string{"wantNacks && info.Versions.ProtocolMax() >= wire.NackProtocol", "wantNacks"},
		[]string{"TestGossip/4.12/old-helpers-are-not-asked-for-nacks"}},
	{"suspicions ignore the size of the cluster", inSuspicion, "swim/internal/lifeguard/lifeguard.go",
		[]string{"max(1, math.Log10(max(1, float64(members))))", "1.0"},
		[]string{"TestGossip/13.5/suspicion-grows-with-the-cluster"}},
	{"the lan profile has multipliers of 1 and no indirect pings", inProfiles, "swim/config.go",
		[]string{"IndirectChecks:          3,", "IndirectChecks: 0,", "SuspicionMult:           4,", "SuspicionMult: 1,", "RetransmitMult:          4,", "RetransmitMult: 1,"},
		[]string{"TestGossip/20/lan-indirect-pings", "TestGossip/20/lan-suspicion-multiplier", "TestGossip/20/lan-retransmit-multiplier"}},
	{"probes have garbage as their Digest", inDigests, "membership/internal/repair/digest.go",
		[]string{"wire.AppendDigestRequest(dst, from, max(from, to))", "append(dst, 0xde, 0xad, byte(from))"},
		[]string{"TestSerf/20/probes-request-a-digest"}},
	{"the hash of an event omits its Lamport time", inHashes, "eventbus/eventlog.go",
		[]string{"broadcast.Mix(broadcast.Mix(k.LTime) + k.Hash)", "broadcast.Mix(k.Hash)"},
		[]string{"TestSerf/20/digest-sums-the-events"}},
	{"a fetch also returns equal ranges", inFetch, "eventbus/fetch.go",
		[]string{" || sum == u.log.sum(from, to)", ""},
		[]string{"TestSerf/21/fetch-returns-what-differs"}},
	{"ages are seconds instead of milliseconds", inAges, "eventbus/age.go",
		[]string{"m.Age = 1 + uint64(least.Milliseconds())", "m.Age = 1 + uint64(least.Seconds())"},
		[]string{"TestSerf/22/age-is-the-time-since-the-gossip", "TestSerf/22/age-survives-a-fetch"}},
	{"the flag that forbids gossip is another bit", inQueries, "eventbus/querymessage.go",
		[]string{"FlagNoBroadcast uint32 = 1 << 1", "FlagNoBroadcast uint32 = 1 << 5"},
		[]string{"TestSerf/10.2/no-broadcast-flag"}},
	{"a clock does not pass the time that it has seen", inClocks, "membership/lamport/lamport.go",
		[]string{"c.now = t\n\t\tc.Increment()", "c.now = t"},
		[]string{"TestSerf/5/events-move-the-event-clock"}},
}

// TestWrongAgents tests that each change still applies to the sources. With -wrong, it also builds
// the agents and runs their checks, which takes minutes.
func TestWrongAgents(t *testing.T) {
	sections := map[string]section{}
	for _, f := range families {
		for _, c := range f.checks {
			sections[f.checkName(c)] = c.section
		}
	}
	for _, w := range wrongAgents {
		t.Run(w.what, func(t *testing.T) {
			path, source := w.source(t)
			for _, name := range w.fails {
				if sections[name] != w.section {
					t.Errorf("%s is not a check of %s", name, w.section.link())
				}
			}
			if !*buildWrong {
				return
			}
			out, _ := runSuite(t, "-agent="+buildWith(t, path, source), "-level=wire,extension", "-section="+w.section.anchor())
			for _, name := range w.fails {
				if !strings.Contains(out, "failed\t"+name+"\t") {
					t.Errorf("%s does not fail:\n%s", name, out)
				}
			}
			t.Log(strings.Join(regexp.MustCompile(`(?m)^failed\t.*`).FindAllString(out, -1), "\n"))
		})
	}
}

// source returns the path of the file, and its text with the change.
func (w wrongAgent) source(t *testing.T) (path, source string) {
	path, err := filepath.Abs(filepath.Join(root(), w.file))
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(w.edits); i += 2 {
		if n := strings.Count(string(b), w.edits[i]); n != 1 {
			t.Fatalf("%s has %d places like %q, not 1: adapt the edit to the code", w.file, n, w.edits[i])
		}
	}
	return path, strings.NewReplacer(w.edits...).Replace(string(b))
}

// buildWith builds the agent with another text for one file, and returns its path.
func buildWith(t *testing.T, path, source string) string {
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{path: writeFile(t, "changed.go", source)}})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "serf")
	build := exec.Command("go", "build", "-tags", "codec.notfastpath", "-overlay", writeFile(t, "overlay.json", string(overlay)), "-o", program, "serf/cmd/serf")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}
