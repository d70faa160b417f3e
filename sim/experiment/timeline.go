package experiment

import (
	"fmt"
	"slices"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/eventbus"
	"serf/sim"
	"serf/sim/internal/chart"
)

// These limits bound the size of the charts, independent of the cluster size and duration.
const (
	observationsMax = 240 // observations; when there are as many, every second one is deleted
	viewersMax      = 64  // hosts whose member tables are compared
	rowsMax         = 100 // hosts shown in the chart
	ratesMax        = 60  // points in the bandwidth chart
)

// intervalFirst is the initial interval between two observations. It doubles whenever observations
// are deleted.
const intervalFirst = 100 * time.Millisecond

// timeline observes a simulated cluster at regular intervals for the charts of a report. It does
// not influence the simulation.
type timeline struct {
	world        *sim.World
	params       *Params // has the schedule of faults
	begin        time.Duration
	step         time.Duration
	viewers      []int
	struck       []bool // by initial host: a fault has affected it, or it went down
	cutOff       int    // a partition now separates this many of the first hosts
	observations []observation
	over         bool
}

// observation is the state of the cluster at one time.
type observation struct {
	at     time.Duration
	counts sim.Counts
	up     int         // number of running hosts
	agreed float64     // share of correct entries in the member tables of the viewers
	hosts  []hostState // of all initial hosts, because it is not known yet which get a row
}

// hostState is the observed state of one host.
type hostState struct {
	level  uint8
	faulty bool // down or affected by a fault
}

// watch starts a timeline of w. It returns nil if no charts are needed.
func (p *Params) watch(w *sim.World) *timeline {
	if !p.Charts {
		return nil
	}
	t := &timeline{world: w, params: p, begin: w.Now(), step: intervalFirst, viewers: spread(w.Hosts(), viewersMax), struck: make([]bool, w.Hosts())}
	t.again()
	return t
}

// noteCutOff marks the first hosts as cut off from now on; 0 ends that. t may be nil.
func (t *timeline) noteCutOff(hosts int) {
	if t != nil {
		t.cutOff = hosts
	}
}

// spread returns up to limit evenly spaced numbers below n.
func spread(n, limit int) []int {
	count := min(n, limit)
	list := make([]int, count)
	for i := range list {
		list[i] = i * n / count
	}
	return list
}

func (t *timeline) again() {
	if t.over {
		return
	}
	t.observe()
	t.world.At(t.step, t.again)
}

func (t *timeline) observe() {
	w := t.world
	l := observation{at: w.Now() - t.begin, counts: w.Counts()}
	started := 0
	for i := range w.Hosts() {
		if w.Up(i) {
			l.up++
		}
		if w.Started(i) {
			started++
		}
	}
	alive, right, entries, viewers := make([]int, w.Hosts()), 0, 0, make(map[int]bool)
	for _, v := range t.viewers {
		if w.Up(v) && !w.Leaving(v) {
			viewers[v] = true
			right += compare(w, v, alive)
			entries += started
		}
	}
	l.agreed = float64(right) / float64(max(1, entries))
	l.hosts = make([]hostState, len(t.struck))
	for i := range l.hosts {
		others, count := len(viewers), alive[i]
		if viewers[i] { // a host's view of itself does not count
			others, count = others-1, count-1
		}
		l.hosts[i] = hostState{aliveLevel(count, others), !w.Up(i) || t.params.schedule.faulty(i) || i < t.cutOff}
		t.struck[i] = t.struck[i] || t.params.schedule.affected(i) || (w.Started(i) && !w.Up(i))
	}
	t.keep(l)
}

// compare increments alive for each host that the viewer shows as alive. It returns the number of
// hosts whose state the viewer shows correctly.
func compare(w *sim.World, viewer int, alive []int) (right int) {
	members := w.View(viewer).Members
	for i := range w.Hosts() {
		if !w.Started(i) {
			continue
		}
		name := w.Name(i)
		for len(members) > 0 && members[0].Name < name {
			members = members[1:]
		}
		shown := len(members) > 0 && members[0].Name == name && members[0].Status == eventbus.StatusAlive
		if shown {
			alive[i]++
		}
		if shown == (w.Up(i) && !w.Leaving(i)) {
			right++
		}
	}
	return right
}

func (t *timeline) keep(o observation) {
	t.observations = append(t.observations, o)
	if len(t.observations) < observationsMax {
		return
	}
	for i := range observationsMax / 2 {
		t.observations[i] = t.observations[2*i]
	}
	t.observations, t.step = t.observations[:observationsMax/2], 2*t.step
}

// aliveLevels are the colours for the share of other members that consider a member alive.
var aliveLevels = []chart.Level{
	{Name: "alive for all", Fill: chart.Heat0},
	{Name: "for at least two thirds", Fill: chart.Heat1},
	{Name: "for at least one third", Fill: chart.Heat2},
	{Name: "for fewer", Fill: chart.Heat3},
	{Name: "for none", Fill: chart.Heat4},
}

// aliveLevel returns the index in aliveLevels if a member is alive for this number of the others.
func aliveLevel(count, others int) uint8 {
	switch missing := others - count; {
	case missing <= 0:
		return 0
	case 3*missing <= others:
		return 1
	case 3*missing <= 2*others:
		return 2
	case missing < others:
		return 3
	}
	return 4
}

// fill ends the timeline and adds its charts to r.
func (t *timeline) fill(r *Report) {
	if t == nil || t.over {
		return
	}
	t.observe()
	t.over = true
	r.Charts = append(r.Charts, t.agreement(), t.traffic(), t.falsePositives())
	r.Bands = append(r.Bands, t.bands())
}

func (t *timeline) agreement() chart.Chart {
	s := chart.Series{Name: "agreement"}
	for _, l := range t.observations {
		s.Points = append(s.Points, chart.Point{X: l.at.Seconds(), Y: 100 * l.agreed})
	}
	return chart.Chart{Key: "convergence", Title: "Convergence", X: report.TimeAxis, Y: chart.Axis{Label: "correct entries in the member lists", Unit: "%", Free: true},
		Series: []chart.Series{s}, Note: fmt.Sprintf("An entry is correct if it shows a running member as alive, or a stopped member as not alive. "+
			"The lists of up to %d members are observed every %v; shorter-lived changes may be missed.", viewersMax, t.step)}
}

func (t *timeline) traffic() chart.Chart {
	packets, streams := chart.Series{Name: "in packets"}, chart.Series{Name: "in streams"}
	every := max(1, len(t.observations)/ratesMax)
	for i := every; i < len(t.observations); i += every {
		a, b := &t.observations[i-every], &t.observations[i]
		each := (b.at - a.at).Seconds() * float64(max(1, b.up))
		if each == 0 {
			continue
		}
		x := b.at.Seconds()
		packets.Points = append(packets.Points, chart.Point{X: x, Y: float64(b.counts.WireBytes-a.counts.WireBytes) / each})
		streams.Points = append(streams.Points, chart.Point{X: x, Y: float64(b.counts.WireStreamBytes-a.counts.WireStreamBytes) / each})
	}
	return chart.Chart{Key: "bandwidth", Title: "Bandwidth", X: report.TimeAxis, Y: chart.Axis{Label: "sent by each member", Unit: "B/s"},
		Series: []chart.Series{packets, streams}, Note: "Packets include IP and UDP headers; streams do not. Both are compressed and encrypted."}
}

func (t *timeline) falsePositives() chart.Chart {
	s := chart.Series{Name: "reported as failed"}
	for _, l := range t.observations {
		s.Points = append(s.Points, chart.Point{X: l.at.Seconds(), Y: float64(l.counts.Accused - t.observations[0].counts.Accused)})
	}
	return chart.Chart{Key: "false_positives", Title: "Running members reported as failed", X: report.TimeAxis, Y: chart.Axis{Label: "reports of running members as failed"}, Steps: true,
		Series: []chart.Series{s}, Note: "Each member's report counts separately. Includes members affected by a fault, such as those that are running but unreachable."}
}

// rows returns the hosts that get a row, in ascending order. Those that a fault has struck are
// chosen first: evenly spaced rows would show one of ten such hosts among 1,000.
func (t *timeline) rows() (rows []int) {
	for _, wanted := range []bool{true, false} {
		var hosts []int
		for i, struck := range t.struck {
			if struck == wanted {
				hosts = append(hosts, i)
			}
		}
		for _, k := range spread(len(hosts), rowsMax-len(rows)) {
			rows = append(rows, hosts[k])
		}
	}
	slices.Sort(rows)
	return rows
}

func (t *timeline) bands() chart.Bands {
	rows := t.rows()
	d := chart.Bands{Key: "members", Title: "Members over time", X: report.TimeAxis, End: t.observations[len(t.observations)-1].at.Seconds(), Levels: aliveLevels, Mark: "down or affected by a fault",
		Note: "One row for each member. The colour shows how many of the other members list it as alive."}
	if hosts := t.world.Hosts(); hosts > len(t.viewers) {
		d.Note += fmt.Sprintf(" Of %d members, %d are shown, as seen by %d observers.", hosts, len(rows), len(t.viewers))
	}
	if len(rows) < len(t.struck) && slices.Contains(t.struck, true) {
		d.Note += " Members that were down or affected by a fault are shown in preference to others."
	}
	for _, i := range rows {
		row := chart.Row{Name: t.world.Name(i)}
		for j := range t.observations {
			from, to := t.observations[j].at.Seconds(), d.End
			if j+1 < len(t.observations) {
				to = t.observations[j+1].at.Seconds()
			}
			row.Spans = extend(row.Spans, chart.Span{From: from, To: to, Level: int(t.observations[j].hosts[i].level)})
			if t.observations[j].hosts[i].faulty {
				row.Marks = extend(row.Marks, chart.Span{From: from, To: to})
			}
		}
		d.Rows = append(d.Rows, row)
	}
	return d
}

// extend appends s, or extends the last span if s continues it.
func extend(spans []chart.Span, s chart.Span) []chart.Span {
	if n := len(spans); n > 0 && spans[n-1].Level == s.Level && spans[n-1].To == s.From {
		spans[n-1].To = s.To
		return spans
	}
	return append(spans, s)
}
