package daemon

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
)

// knownLimit is a group of cells in which no rule can give the expected outcome.
type knownLimit struct {
	// reason must be stated in the manual.
	reason string
	// The cells are all combinations of these names, which spaces separate.
	setups, situations string
	// servers selects one size. It is 0 for all sizes.
	servers int
	// always are the faults that each cell has. sometimes are those that depend on the order of
	// events in the same instant. A cell fails for any other fault, and if it lacks one of always.
	always, sometimes []fault
	// lastsMax is the longest time for which each of these faults may make the list wrong.
	lastsMax time.Duration
}

const (
	// A load balancer with a TCP check has no request that it could time, so it believes the
	// agents.
	cannotTime = "the load balancer cannot time the queue"
	// A pass on another port is no substitute, because another site may have taken over the
	// address.
	cannotCheck = "the load balancer cannot check a server in place of its agent"
	// Counting the first timeout would take down all servers that restart their agents in a peak.
	hasNotWorked = "a new agent cannot yet tell a hang behind the redirect from a slow page"
	// The remedy is a longer -drain.
	hidesQueue = "the check does not show that the queue outlasts -drain"
	// Otherwise a single degraded server would stay in use.
	isOutlier = "the last server with the slower version is much later than the others"
)

var knownLimits = []knownLimit{
	{
		reason: cannotTime, setups: "script-tcp",
		situations: "peak peak+agent-dies peak+lb-agent-restarts peak+render-restarts peak+full-backlog",
		always:     []fault{othersUnlisted, victimUnlisted}, lastsMax: 65 * second,
	},
	{
		reason: cannotTime, setups: "script-tcp", situations: "agent-dies+peak",
		always: []fault{othersUnlisted}, lastsMax: 65 * second,
	},
	{
		reason: cannotTime, setups: "script-tcp", servers: 5,
		situations: "peak+crash peak+hang peak+500 peak+host-dies",
		always:     []fault{othersUnlisted}, lastsMax: 75 * second,
	},
	{
		// Both servers count as down, and a list keeps the last ones.
		reason: cannotTime, setups: "script-tcp", servers: 2,
		situations: "peak+crash peak+hang peak+500 peak+host-dies",
		always:     []fault{othersUnlisted, victimStays}, lastsMax: 65 * second,
	},
	{
		reason: cannotTime, setups: "script-tcp", servers: 5,
		situations: "peak+good-release peak+faster-release good-release+peak " +
			"peak+release-500 peak+release-crash peak+release-hang",
		always: []fault{severalUnlisted}, lastsMax: 150 * second,
	},
	{
		// The server is unlisted from when its agent is reported as failed until the cell ends.
		reason: cannotCheck, setups: "dropped", situations: "agent-dies",
		always: []fault{victimUnlisted}, lastsMax: 88 * second,
	},
	{
		reason: cannotCheck, setups: "dropped", situations: "agent-dies+peak",
		always: []fault{victimUnlisted}, lastsMax: 123 * second,
	},
	{
		// The server stays until the peak is over.
		reason: cannotCheck, setups: "dropped", situations: "peak+agent-dies",
		always: []fault{victimUnlisted}, lastsMax: 47 * second,
	},
	{
		// All checks fail, so all servers stay, unless one result comes a step later than the
		// others.
		reason: cannotCheck, setups: "dropped", situations: "lb-agent-restarts",
		sometimes: []fault{othersUnlisted, victimUnlisted}, lastsMax: 12 * second,
	},
	{
		reason: hasNotWorked, setups: "redirect", situations: "hang+agent-restarts",
		always: []fault{victimStays}, lastsMax: 40 * second,
	},
	{
		reason: hidesQueue, setups: "static tcp", situations: "peak+good-release peak+faster-release peak+release-crash",
		always: []fault{requestsCutOff},
	},
	{
		reason: isOutlier, setups: "plain redirect strict port dropped script", servers: 5,
		situations: "peak+faster-release",
		sometimes:  []fault{severalUnlisted}, lastsMax: 12 * second,
	},
}

func (l knownLimit) has(c matrixCell) bool {
	hasSetup := slices.Contains(strings.Fields(l.setups), c.setup.name)
	hasSituation := slices.Contains(strings.Fields(l.situations), c.situation.name)
	hasSize := l.servers == 0 || l.servers == c.size.servers
	return hasSetup && hasSituation && hasSize
}

// judge compares the faults of a cell, each with its details, with those that are known.
func (c matrixCell) judge(t *testing.T, faults map[fault]faultDetails) {
	var limit knownLimit
	i := slices.IndexFunc(knownLimits, func(l knownLimit) bool { return l.has(c) })
	if i >= 0 && !*matrixStrict {
		limit = knownLimits[i]
	}
	hasUsualTiming := *matrixDelay == 0 && *matrixInterval == check.DefaultInterval
	for _, f := range slices.Sorted(maps.Keys(faults)) {
		details := faults[f]
		isKnown := slices.Contains(limit.always, f) || slices.Contains(limit.sometimes, f)
		switch {
		case !isKnown:
			t.Errorf("wrong: %s (%s)", f, details.text)
		case details.lasted > limit.lastsMax && hasUsualTiming:
			t.Errorf("wrong: %s (%s, but its known limit allows %v)", f, details.text, limit.lastsMax)
		default:
			t.Logf("known limit: %s (%s), because %s", f, details.text, limit.reason)
		}
	}
	if !hasUsualTiming {
		return // with another timing, a cell may escape its limit
	}
	for _, f := range limit.always {
		if _, isFound := faults[f]; !isFound {
			t.Errorf("the known fault has gone: %s; correct knownLimits and the manual", f)
		}
	}
}

// A misspelled name, or a second limit for a cell, would never be compared with anything.
func TestKnownLimitsNameExistingCellsOnce(t *testing.T) {
	cells := matrixCells()
	isTaken := map[string]bool{}
	for _, l := range knownLimits {
		pairs := map[[2]string]bool{}
		for _, c := range cells {
			if !l.has(c) {
				continue
			}
			if isTaken[c.String()] {
				t.Errorf("%v has two limits", c)
			}
			isTaken[c.String()] = true
			pairs[[2]string{c.setup.name, c.situation.name}] = true
		}
		if want := len(strings.Fields(l.setups)) * len(strings.Fields(l.situations)); len(pairs) != want {
			t.Errorf("%q in %q: got %d pairs in the table, want %d", l.situations, l.setups, len(pairs), want)
		}
	}
	t.Logf("%d of %d cells have a known limit", len(isTaken), len(cells))
}
