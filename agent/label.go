package agent

import (
	"fmt"
	"sync/atomic"

	"serf/agent/journal"
	"serf/swim"
	"serf/transport/envelope"
)

const (
	// labelHint follows log lines about a wrong label.
	labelHint = " (another cluster? If not, compare cluster_label and cluster_label_mode)"
)

// labelModes are the names of the modes in the configuration.
var labelModes = [...]string{envelope.LabelRequire: "require", envelope.LabelSend: "send", envelope.LabelAccept: "accept"}

// labels holds the cluster label, which can change while the agent runs.
type labels struct {
	current atomic.Pointer[envelope.Config] // Config.Envelope with the latest label

	// The state machine keeps the packet size of the start.
	budgetBytes   int // for the messages of a packet
	reservedBytes int // for the label header
}

func (l *labels) open(cfg *Config) {
	l.current.Store(new(cfg.Envelope))
	l.budgetBytes, l.reservedBytes = cfg.Cluster.Swim.PacketBytesMax, labelBytes(cfg.Envelope.Label)
}

// labelBytes returns the length of the header for label.
func labelBytes(label string) int {
	return envelope.Config{Label: label}.Overhead(nil) - envelope.Config{}.Overhead(nil)
}

// SetLabel changes Label and LabelMode of [Config.Envelope]. To introduce a label without
// interrupting the cluster, complete each step on all members before the next one:
// envelope.LabelAccept, envelope.LabelSend, envelope.LabelRequire. The reverse order removes it.
func (a *Agent) SetLabel(label string, mode LabelMode) error {
	next := a.envelope
	next.Label, next.LabelMode = label, mode
	if err := next.Validate(); err != nil {
		return err
	}
	last := a.labels.current.Swap(&next)
	if last.Label == label && (last.LabelMode == mode || label == "") {
		return nil
	}
	a.log.Printf(journal.Info, "agent", "cluster label changed from %s to %s", describeStep(last), describeStep(&next))
	if !last.AcceptsLabel(next.SentLabel()) || !next.AcceptsLabel(last.SentLabel()) {
		a.log.Printf(journal.Warn, "agent", "cluster label change skips a step: members with the previous setting are cut off; "+
			"the order is no label, accept, send, require")
	}
	return nil
}

func describeStep(c *envelope.Config) string {
	if c.Label == "" {
		return "none"
	}
	return fmt.Sprintf("%q (%s)", c.Label, labelModes[c.LabelMode])
}

// addStats adds the label, if there is one, to a group of [Agent.Stats].
func (l *labels) addStats(group map[string]string) {
	if c := l.current.Load(); c.Label != "" {
		group["cluster_label"], group["cluster_label_mode"] = c.Label, labelModes[c.LabelMode]
	}
}

// split divides the messages of a packet between two if they do not fit with label. That happens
// only if the label is longer than that of the start.
func (l *labels) split(e *swim.Effect, label string) (first, rest *swim.Effect, ok bool) {
	body, sizes := e.Batch.Body, e.Batch.Sizes
	if len(sizes) < 2 || label == "" {
		return nil, nil, false
	}
	extra, compound := labelBytes(label)-l.reservedBytes, 2+2*len(sizes)
	if extra <= 0 || compound+len(body)+extra <= l.budgetBytes {
		return nil, nil, false
	}
	half, at := len(sizes)/2, 0
	for _, n := range sizes[:half] {
		at += int(n)
	}
	first, rest = new(*e), new(*e)
	first.Batch.Body, first.Batch.Sizes = body[:at], sizes[:half]
	rest.Batch.Body, rest.Batch.Sizes, rest.Probe = body[at:], sizes[half:], 0
	return first, rest, true
}
