package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
)

func (p *program) reachabilityCommand() *cli.Command {
	return &cli.Command{
		Name:      "reachability",
		Usage:     "Test whether all live members are reachable",
		UsageText: "serf reachability [options]",
		Description: "Send a query that every live member acknowledges, and compare the acks " +
			"with the member list. The command finishes when all members have replied or the " +
			"query times out.\n\n" +
			"Example: serf reachability -verbose",
		Flags: clientFlags(
			boolFlag("verbose", "Also print each ack and the total time."),
			formatFlag(),
		),
		Action: p.reachability,
	}
}

func (p *program) reachability(c *cli.Context) error {
	client, err := p.open(c)
	if err != nil {
		return err
	}
	defer client.Close()
	members, err := client.Members(c.Context)
	if err != nil {
		return failure("Error getting members: %v", err)
	}
	t := newReachabilityTest(members)
	t.verbose = c.Bool("verbose")
	if c.String("format") == "text" {
		t.w = p.stdout
	}
	t.printf("Total members: %d, live members: %d\nStarting reachability test...\n", t.members, len(t.live))
	ctx, stop := p.interruptible(c.Context)
	defer stop()
	if err := p.collectAcks(ctx, client, t); err != nil {
		if interrupted(ctx) {
			return failure("Test interrupted")
		}
		return err
	}
	// An agent with a doubtful view is alone or lists a member as failed. Otherwise the command
	// sends only the requests that the one of HashiCorp Serf sends.
	if len(t.live) < max(t.members, 2) {
		t.readDoubt(c.Context, client)
	}
	if t.doubt != "" && (c.String("format") == "text" || p.interactive()) {
		fmt.Fprintln(p.stderr, doubtWarning+t.doubt)
	}
	if t.verbose {
		t.printf("Query time: %.2f sec, time to last response: %.2f sec\n",
			t.took.Seconds(), t.last.Seconds())
	}
	if c.String("format") == "text" {
		return t.verdict()
	}
	if err := writeJSON(p.stdout, t.json()); err != nil || t.ok() {
		return err
	}
	return exit{status: exitFailure}
}

// collectAcks sends the query and records the acks in t.
func (p *program) collectAcks(ctx context.Context, client *rpc.Client, t *reachabilityTest) error {
	start := time.Now()
	answers, err := client.Query(ctx, rpc.QueryParams{Name: eventbus.QueryPing, Ack: true})
	if err != nil {
		return failure("Error sending query: %v", err)
	}
	err = p.eachReply(ctx, 0, answers, func(a rpc.Answer) {
		t.last = time.Since(start)
		t.ack(a.From)
	})
	t.took = time.Since(start)
	if err != nil {
		return failure("Error receiving responses: %v", err)
	}
	return nil
}

// reachabilityTest compares the members that sent an ack with those that are alive. It prints its
// progress to w.
type reachabilityTest struct {
	w           io.Writer
	verbose     bool
	members     int
	live, acked map[string]bool
	duplicates  map[string]bool // sent more than one ack
	took, last  time.Duration   // of the query, and until the last ack
	doubt       string          // why the agent may not know all members, or ""
	unasked     string          // the printable names of members that the view misses, or ""
}

// readDoubt asks the agent how far its member list can be trusted.
func (t *reachabilityTest) readDoubt(ctx context.Context, client *rpc.Client) {
	stats, _ := client.Stats(ctx) // the test was complete without it
	t.doubt, t.unasked = viewDoubt(stats["view"])
}

// viewDoubt returns why an agent with this group of stats may not know all members, and the
// printable names of those that it misses. Both can be "".
func viewDoubt(view map[string]string) (doubt, missing string) {
	if state := view["state"]; state != "" && state != agent.ViewJoined.String() {
		doubt, missing = printable(state)+"; run serf doctor", printable(view["missing_names"])
	}
	if missing != "" {
		doubt += "; missing: " + missing
	}
	return doubt, missing
}

func newReachabilityTest(members []rpc.Member) *reachabilityTest {
	t := &reachabilityTest{
		w: io.Discard, members: len(members),
		live: make(map[string]bool), acked: make(map[string]bool), duplicates: make(map[string]bool),
	}
	for _, m := range members {
		if m.Status == "alive" {
			t.live[m.Name] = true
		}
	}
	return t
}

func (t *reachabilityTest) printf(format string, args ...any) { fmt.Fprintf(t.w, format, args...) }

func (t *reachabilityTest) ack(from string) {
	if t.verbose {
		t.printf("\tAck from '%s'\n", printable(from))
	}
	if t.acked[from] {
		t.duplicates[from] = true
		t.printf("Duplicate response from '%s'\n", printable(from))
	}
	t.acked[from] = true
}

const (
	duplicateExplanation  = "Some members replied more than once. Several nodes probably use the same name."
	missingExplanation    = "These members may have just failed or left, or packets to or from them are being dropped."
	unexpectedExplanation = "These members may have just joined, or this agent did not receive the messages about them."
	reachabilityTips      = `
Troubleshooting tips:
* Run the test again after 30 seconds in case the cluster is changing.
* Check the members above with serf members.
* Allow UDP and TCP on the gossip port (default 7946) through all firewalls.
* Search the agents' logs for "Suspect" and "Failed".
* Check that every agent advertises an address that other members can reach.`
)

// ok reports whether exactly the live members sent an ack, once each.
func (t *reachabilityTest) ok() bool { return maps.Equal(t.live, t.acked) && len(t.duplicates) == 0 }

// verdict prints the result and returns the exit.
func (t *reachabilityTest) verdict() error {
	missing, unexpected := difference(t.live, t.acked), difference(t.acked, t.live)
	if len(t.duplicates) > 0 {
		t.printf("%s\n", duplicateExplanation)
	}
	switch {
	case len(missing) > 0:
		t.printf("Received less acks than live nodes! Missing acks from:\n%s%s\n",
			nameList(missing), missingExplanation)
	case len(unexpected) > 0:
		t.printf("Received more acks than live nodes! Acks from non-live nodes:\n%s%s\n",
			nameList(unexpected), unexpectedExplanation)
	case len(t.duplicates) > 0:
		return exit{status: exitFailure}
	case t.unasked != "":
		t.printf("Successfully contacted all live nodes that this agent knows, but not: %s\n", t.unasked)
		return nil
	default:
		t.printf("Successfully contacted all live nodes\n")
		return nil
	}
	return failure("%s", reachabilityTips)
}

// json returns the result as one object.
func (t *reachabilityTest) json() any {
	fields := map[string]any{
		"members":          t.members,
		"live":             len(t.live),
		"acks":             append([]string{}, slices.Sorted(maps.Keys(t.acked))...),
		"missing":          append([]string{}, difference(t.live, t.acked)...),
		"unexpected":       append([]string{}, difference(t.acked, t.live)...),
		"duplicates":       append([]string{}, slices.Sorted(maps.Keys(t.duplicates))...),
		"reachable":        t.ok() && t.unasked == "",
		"query_seconds":    t.took.Seconds(),
		"last_ack_seconds": t.last.Seconds(),
	}
	if t.doubt != "" {
		fields["doubt"] = t.doubt
	}
	return fields
}

// difference returns the names in a that are not in b, sorted.
func difference(a, b map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(name string) bool { return b[name] })
}

// nameList returns one indented line per name.
func nameList(names []string) string {
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "\t%s\n", printable(name))
	}
	return b.String()
}
