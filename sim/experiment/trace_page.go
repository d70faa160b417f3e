package experiment

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"

	"serf/sim"
	"serf/sim/internal/chart"
)

//go:embed trace_page.html
var tracePage string

// traceChangesMax is the maximum number of changes on a page. A browser needs about 100 bytes for
// each.
const traceChangesMax = 500_000

// TracePage collects a trace for an interactive page. The zero value is empty.
//
// A page shows one member at a time, as all others see it. If there are too many changes, it leaves
// out whole members, so that it remains true for the others.
type TracePage struct {
	data     traceData
	index    [3]map[string]int // of names, states and causes
	subjects []traceSubject    // has an entry for each of data.Names
}

// traceSubject holds the changes about one member.
type traceSubject struct {
	changes []traceChange
	// troubles counts the changes in which another member suspects it or lists it as departed.
	troubles int
	isHit    bool // it has an event other than its start
}

// traceChange is a sim.Change with numbers for its texts. from is -1 without a sender.
type traceChange struct {
	at                           float64
	observer, state, cause, from int32
}

// traceData is the JSON in the page. Changes have the form [time, observer, member, state, cause,
// sender], and events [time, event, hosts, fault, seconds]. Names, states and causes are numbers.
// The script in trace_page.html reads these arrays by position.
type traceData struct {
	Setting string  `json:"setting"`
	Command string  `json:"command"`
	End     float64 `json:"end"`
	// IsTruncated reports that the run continued after End, because one member has filled the page.
	IsTruncated bool     `json:"isTruncated"`
	Names       []string `json:"names"`
	States      []string `json:"states"`
	Causes      []string `json:"causes"`
	// Changes is sorted by member, and then by time. It has none about the members in Omitted.
	Changes [][6]any `json:"changes"`
	Events  [][5]any `json:"events"`
	Omitted []int    `json:"omitted,omitempty"`
	// OmittedEventful counts the members in Omitted to which something has happened.
	OmittedEventful int `json:"omittedEventful"`
}

// number returns the index of text in the list, and appends it if it is new.
func (p *TracePage) number(list *[]string, kind int, text string) int {
	if i, known := p.index[kind][text]; known {
		return i
	}
	if p.index[kind] == nil {
		p.index[kind] = make(map[string]int)
	}
	p.index[kind][text] = len(*list)
	*list = append(*list, text)
	return len(*list) - 1
}

func (p *TracePage) name(text string) int {
	i := p.number(&p.data.Names, 0, text)
	if i == len(p.subjects) {
		p.subjects = append(p.subjects, traceSubject{})
	}
	return i
}

var faultHosts = regexp.MustCompile(` hosts \[.*?\]`)

// faultText returns the description of a fault without the numbers of its hosts, because the page
// has their names. It relies on the format of Fault.describe in package sim.
func faultText(fault string) string {
	fault = strings.Replace(faultHosts.ReplaceAllString(fault, ""), "for "+sim.Forever.String(), "for good", 1)
	return strings.Join(strings.Fields(strings.Replace(fault, " to [", " to hosts [", 1)), " ")
}

// Add adds a change. It is a callback for Params.Trace.
func (p *TracePage) Add(c *sim.Change) {
	d := &p.data
	if d.IsTruncated {
		return
	}
	d.End = c.At
	if c.Event != "" {
		p.addEvent(c)
		return
	}
	from := -1
	if n := len(c.Path); n > 1 {
		from = p.name(c.Path[n-2])
	}
	observer, member := p.name(c.Observer), p.name(c.Member)
	s := &p.subjects[member]
	if len(s.changes) == traceChangesMax {
		d.IsTruncated = true
		return
	}
	state, cause := p.number(&d.States, 1, c.New), p.number(&d.Causes, 2, c.Cause)
	s.changes = append(s.changes, traceChange{c.At, int32(observer), int32(state), int32(cause), int32(from)})
	if observer != member && c.New != "alive" && c.New != "unknown" {
		s.troubles++
	}
}

func (p *TracePage) addEvent(c *sim.Change) {
	hosts := make([]int, len(c.Hosts))
	for i, name := range c.Hosts {
		hosts[i] = p.name(name)
		if c.Event != "start" {
			p.subjects[hosts[i]].isHit = true
		}
	}
	p.data.Events = append(p.data.Events, [5]any{c.At, c.Event, hosts, faultText(c.Fault), c.For})
}

func (s *traceSubject) isEventful() bool { return s.isHit || s.troubles > 0 }

// omitted reports for each member whether the page leaves it out.
func (p *TracePage) omitted() []bool {
	isOmitted := make([]bool, len(p.subjects))
	var hit, others []int
	total := 0
	for i, s := range p.subjects {
		total += len(s.changes)
		if s.isHit {
			hit = append(hit, i)
		} else {
			others = append(others, i)
		}
	}
	if total <= traceChangesMax {
		return isOmitted
	}
	byTroubles := func(a, b int) int { return cmp.Compare(p.subjects[b].troubles, p.subjects[a].troubles) }
	slices.SortStableFunc(hit, byTroubles)
	slices.SortStableFunc(others, byTroubles)
	shown := 0
	for _, i := range slices.Concat(hit, others) {
		s, limit := &p.subjects[i], traceChangesMax
		if !s.isEventful() && shown > 0 {
			limit /= 10 // these members all look the same, and only make the page slow
		}
		isOmitted[i] = shown+len(s.changes) > limit
		if !isOmitted[i] {
			shown += len(s.changes)
		}
	}
	return isOmitted
}

// WriteHTML writes the page. setting describes the simulated cluster, and command repeats the run.
func (p *TracePage) WriteHTML(w io.Writer, setting, command string) error {
	d := p.data
	d.Setting, d.Command = setting, command
	for member, isOmitted := range p.omitted() {
		s := &p.subjects[member]
		if isOmitted {
			d.Omitted = append(d.Omitted, member)
			if s.isEventful() {
				d.OmittedEventful++
			}
			continue
		}
		for _, c := range s.changes {
			d.Changes = append(d.Changes, [6]any{c.at, c.observer, member, c.state, c.cause, c.from})
		}
	}
	text, err := json.Marshal(&d) // escapes <, so that no name can end the script element
	if err != nil {
		return err
	}
	return chart.Page(w, "Trace of member states", strings.Replace(tracePage, "TRACE", string(text), 1))
}
