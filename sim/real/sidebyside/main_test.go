//go:build real

package sidebyside

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
	"text/tabwriter"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	// remainingMin is the number of agents that neither leave nor crash.
	remainingMin = 3
	agentsMin    = remainingMin + 2
	// comparedMax limits the clusters of a comparison. More agents of HashiCorp Serf overload two
	// cores.
	comparedMax = 100
)

var (
	agentCount = flag.Int("agents", 60, fmt.Sprintf("agents in each cluster, %d to %d", agentsMin, comparedMax))
	idleTime   = flag.Duration("for", 2*time.Minute, "duration of the measurement of idle agents")
	aloneCount = flag.Int("alone", 1000, "agents in TestAlone/thousand")
)

func TestMain(m *testing.M) { process.Suite{}.Main(m.Run) }

// plan holds the size of the measurements.
type plan struct {
	agents, events, leaves, crashes int
	largeEvents                     int // of measureLargeEvents
	calls                           int // of measureCommand
	mocks, tagChanges               int // of measureLarge
	history, restarts               int // of measureSlowLink
	clients, usedEvents             int // of measureUsed
	queries                         int // in each of the queryClusters
	queryClusters                   []queryCluster
	// settle is the delay before the first measurement, so that it does not include joins.
	settle, idle, flood time.Duration
	// idleDelay is settle for measureIdle. An earlier window would miss periodic push/pulls of
	// HashiCorp Serf.
	idleDelay time.Duration
}

// newPlan returns a plan in which fewer agents leave and crash if the cluster is small.
func newPlan(agents int, idle time.Duration) plan {
	spare := agents - remainingMin
	leaves := min(5, spare/2)
	return plan{
		agents: agents, events: 21, leaves: leaves, crashes: min(7, spare-leaves), mocks: 5000, tagChanges: 500, history: 500, restarts: 5,
		calls: 301, settle: 20 * time.Second, idle: idle, flood: 5 * time.Second, idleDelay: time.Minute,
		largeEvents: 3, clients: 900, usedEvents: 10800,
		queries: 30, queryClusters: []queryCluster{{3, true}, {5, false}, {10, true}, {30, false}},
	}
}

func TestEveryClusterSizeHasAPlan(t *testing.T) {
	for n := agentsMin; n <= comparedMax; n++ {
		if p := newPlan(n, time.Second); p.leaves < 1 || p.crashes < 1 || n-p.leaves-p.crashes < remainingMin {
			t.Errorf("of %d agents, %d leave and %d crash", n, p.leaves, p.crashes)
		}
	}
}

// checkFlags checks the values of -agents and -for.
func checkFlags(agents int, idle time.Duration) error {
	switch {
	case agents > comparedMax:
		return fmt.Errorf("-agents=%d: want at most %d, because more agents of HashiCorp Serf overload the machine", agents, comparedMax)
	case agents < agentsMin:
		return fmt.Errorf("-agents=%d: want at least %d", agents, agentsMin)
	case idle <= 0:
		return fmt.Errorf("-for=%v: want a positive duration", idle)
	}
	return nil
}

func TestComparisonHasAtMostAHundredAgents(t *testing.T) {
	for agents, valid := range map[int]bool{4: false, 5: true, 100: true, 101: false, 1000: false} {
		if err := checkFlags(agents, time.Second); (err == nil) != valid {
			t.Errorf("%d agents: error %v, want valid: %v", agents, err, valid)
		}
	}
}

// row is one measured value.
type row struct {
	name  string // with the unit
	value float64
}

func TestSideBySide(t *testing.T) {
	testutil.Measurement(t)
	testutil.Require(t, checkFlags(*agentCount, *idleTime))
	requireTheirs(t)
	p := newPlan(*agentCount, *idleTime)
	if testing.Short() {
		p = plan{
			agents: agentsMin, events: 1, leaves: 1, crashes: 1, mocks: 100, tagChanges: 5, history: 10, restarts: 1,
			calls: 3, idle: time.Second, flood: 100 * time.Millisecond,
			largeEvents: 1, clients: 3, usedEvents: 3, queries: 2, queryClusters: []queryCluster{{3, true}},
		}
	}
	var ours, theirs []row
	compare := func(name string, measure func(*testing.T, plan, string) []row) {
		t.Run(name, func(t *testing.T) {
			a, b := measure(t, p, process.Theirs), measure(t, p, process.Ours)
			theirs, ours = append(theirs, a...), append(ours, b...)
		})
	}
	compare("cluster", measure)
	compare("9000-bytes", measureLargeEvents)
	compare("command", measureCommand)
	compare("rate", measureRate)
	compare("large", measureLarge)
	compare("used", measureUsed)
	if os.Geteuid() == 0 {
		compare("queries", measureQueryCosts)
		compare("slow-link", measureSlowLink)
	} else {
		fmt.Println("the traffic of queries and the restart behind a slow link are not measured: they need root")
	}
	fmt.Printf("side by side: %d agents each\n", p.agents)
	testutil.Require(t, printTable(os.Stdout, ours, theirs))
}

func requireTheirs(t *testing.T) {
	if _, err := exec.LookPath(process.Theirs); err != nil {
		testutil.SkipIfHostLacks(t, fmt.Errorf("HashiCorp Serf is not installed (apt-get install -y serf): %w", err))
	}
}

// measure starts a cluster of a binary and returns the rows of all measurements.
func measure(t *testing.T, p plan, path string) (rows []row) {
	p.settle = p.idleDelay
	c := startCluster(t, p, path)
	defer c.Stop()
	// Those that stop agents come last.
	for _, measurement := range []func() []row{c.measureIdle, c.measureEvents, c.measureQueries, c.measureLeaves, c.measureCrashes} {
		rows = append(rows, measurement()...)
	}
	return rows
}

func printTable(w io.Writer, ours, theirs []row) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(tw, "\tours\ttheirs\tours/theirs\t")
	for i, r := range ours {
		ratio := ""
		if theirs[i].value != 0 {
			ratio = fmt.Sprintf("%.3f", r.value/theirs[i].value)
		}
		fmt.Fprintf(tw, "%s\t%.1f\t%.1f\t%s\t\n", r.name, r.value, theirs[i].value, ratio)
	}
	return tw.Flush()
}
