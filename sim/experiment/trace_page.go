package experiment

import (
	_ "embed"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"

	"serf/sim"
	"serf/sim/internal/chart"
)

//go:embed trace_page.html
var tracePage string

// traceChangesMax is the maximum number of changes on a page. A browser needs about 100 bytes for
// each.
const traceChangesMax = 500_000

// ErrTraceTooLong means that a trace has too many changes for a page.
var ErrTraceTooLong = errors.New("too many changes for a page; use fewer members or a shorter run, or write JSON lines")

// TracePage collects a trace for an interactive page. The zero value is empty.
type TracePage struct {
	data  traceData
	index [3]map[string]int // of names, states and causes
	full  bool
}

// traceData is the JSON in the page. Changes have the form [time, observer, member, state, cause,
// sender], and events [time, event, hosts, fault, seconds]. Names, states and causes are numbers.
// The script in trace_page.html reads these arrays by position.
type traceData struct {
	Setting string   `json:"setting"`
	Command string   `json:"command"`
	End     float64  `json:"end"`
	Names   []string `json:"names"`
	States  []string `json:"states"`
	Causes  []string `json:"causes"`
	Changes [][6]any `json:"changes"`
	Events  [][5]any `json:"events"`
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

func (p *TracePage) name(text string) int { return p.number(&p.data.Names, 0, text) }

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
	d.End = c.At
	if c.Event != "" {
		hosts := make([]int, len(c.Hosts))
		for i, name := range c.Hosts {
			hosts[i] = p.name(name)
		}
		d.Events = append(d.Events, [5]any{c.At, c.Event, hosts, faultText(c.Fault), c.For})
		return
	}
	if len(d.Changes) == traceChangesMax {
		p.full = true
		return
	}
	from := -1
	if n := len(c.Path); n > 1 {
		from = p.name(c.Path[n-2])
	}
	d.Changes = append(d.Changes, [6]any{
		c.At, p.name(c.Observer), p.name(c.Member), p.number(&d.States, 1, c.New), p.number(&d.Causes, 2, c.Cause), from,
	})
}

// WriteHTML writes the page. setting describes the simulated cluster, and command repeats the run.
// It returns ErrTraceTooLong if there were too many changes.
func (p *TracePage) WriteHTML(w io.Writer, setting, command string) error {
	if p.full {
		return ErrTraceTooLong
	}
	p.data.Setting, p.data.Command = setting, command
	text, err := json.Marshal(&p.data) // escapes <, so that no name can end the script element
	if err != nil {
		return err
	}
	return chart.Page(w, "Trace of member states", strings.Replace(tracePage, "TRACE", string(text), 1))
}
