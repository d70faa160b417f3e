package interfaces

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// call is one use of an interface.
type call struct {
	// name begins with the protocol and the command or route, such as "RPC members", "GET /livez"
	// or "serf rtt". Further words describe a variant.
	name   string
	traits trait
	run    func(*client) error
}

type trait int

const (
	shared      trait = 1 << iota // HashiCorp Serf has the same call
	stopsAgent                    // the call needs a new agent each time, and waits for its exit
	changesList                   // the call marks a member as leaving, so it runs after the others
	asksAll                       // HashiCorp Serf can drop replies of a large cluster, and then fails
)

// client is what a call uses.
type client struct {
	*site
	t      testing.TB
	target *agent
	rpc    *rpc.Client
	count  int // of the calls so far, for those that must change something each time
}

// expand replaces the placeholders in a request or command line.
func (c *client) expand(text string) string {
	if !strings.Contains(text, "{") {
		return text
	}
	return strings.NewReplacer(
		"{count}", fmt.Sprint(c.count), "{seed}", c.seed, "{probed}", c.probed, "{primary}", primaryKey, "{other}", otherKey,
	).Replace(text)
}

func allCalls() []call {
	calls := slices.Concat(dnsCalls(), rpcCalls(), httpCalls(), commandCalls())
	slices.SortStableFunc(calls, func(a, b call) int { return cmp.Compare(a.traits&changesList, b.traits&changesList) })
	return calls
}

func TestEveryCommandAndRouteHasABenchmark(t *testing.T) {
	calls := allCalls()
	for _, table := range []struct{ file, row, name, list string }{
		{"../../../agent/rpc/command.go", `(?m)^\t"([a-z-]+)": +\{`, "RPC $1", "rpcCalls"},
		{"../../../agent/httpapi/routes.go", `(?m)^\t\{"([A-Z]+)", "([^"]+)"`, "$1 $2", "httpCalls"},
		{"../../../cmd/serf/dispatch.go", `"([a-z-]+)": +\(\*program\)`, "serf $1", "commandCalls"},
	} {
		source, err := os.ReadFile(table.file)
		testutil.Require(t, err)
		row := regexp.MustCompile(table.row)
		rows := row.FindAllString(string(source), -1)
		if len(rows) == 0 {
			t.Errorf("%s has no table: this test expects another format", table.file)
		}
		for _, text := range rows {
			name := strings.TrimSuffix(row.ReplaceAllString(text, table.name), "{$}")
			pattern := strings.ReplaceAll(regexp.QuoteMeta(name), `\{name\}`, "[^/]+")
			covers := regexp.MustCompile(pattern + "($|[ ?])").MatchString
			if !slices.ContainsFunc(calls, func(k call) bool { return covers(k.name) }) {
				t.Errorf("%s has no benchmark; add one to %s", name, table.list)
			}
		}
	}
}
