package watch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/cmd/internal/display"
)

const (
	// gap separates columns.
	gap = "  "
	// footerHeight is the smallest window with a footer.
	footerHeight = 6
	// remedyHeight is the smallest window with a next step. In a smaller one, it would displace the
	// only member.
	remedyHeight = 4
	// tagsMin is the smallest column for tags.
	tagsMin = 6
	// causeMax is the widest column for causes, which can contain a name.
	causeMax = 30
	// Long names are cut to these lengths before the address or the age is omitted.
	nameWithAddress, nameWithAge = 30, 12
	// overdueAfter is how long a request may take before the view says so. Without that, a hung
	// agent would look healthy until the request times out.
	overdueAfter = 2 * time.Second
)

// size is the size of a window in characters.
type size struct{ width, height int }

// draw returns the lines of the view. They fit into the window.
func (s *state) draw(window size, now time.Time) []line {
	var lines []line
	if text := s.doubt(now); text != "" {
		lines = append(lines, line{{text, alarm}})
	} else if s.showsVerdict() {
		lines = append(lines, line{{display.Printable(s.verdict.text), verdictStyles[s.verdict.result]}})
		if s.verdict.remedy != "" && window.height >= remedyHeight {
			lines = append(lines, line{{"Next: " + display.Printable(s.verdict.remedy), plain}})
		}
	}
	lines = append(lines, s.header(window.width))
	free := window.height - len(lines)
	if window.height >= footerHeight {
		free--
	}
	lines = append(lines, s.body(s.census().needAttention, size{window.width, max(free, 0)}, now)...)
	if window.height >= footerHeight {
		lines = append(lines, make([]line, window.height-1-len(lines))...)
		footer := s.footer
		if s.census().count["down"] > 0 {
			footer += " · serf doctor on its host shows why a service is down"
		}
		lines = append(lines, line{{footer, faint}})
	}
	lines = lines[:min(len(lines), window.height)]
	for i := range lines {
		lines[i] = lines[i].cut(window.width)
	}
	return lines
}

// showsVerdict reports whether the verdict says more than the header does.
func (s *state) showsVerdict() bool {
	if s.verdict.result == "ok" {
		return s.census().hasInstall // the verdict then names the version
	}
	return s.verdict.result != ""
}

var verdictStyles = map[string]style{"warn": yellow, "bad": red}

// doubt returns why the view may not show the cluster as it is now, or "".
func (s *state) doubt(now time.Time) string {
	switch {
	case s.lost != "":
		return "Reconnecting to " + s.addr + ": " + s.lost
	case !s.asked.IsZero() && now.Sub(s.asked) >= overdueAfter:
		return "No response from " + s.addr + " for " + age(s.asked, now)
	case s.quality == "", s.quality == agent.ViewJoined.String():
		return ""
	case s.quality == agent.ViewIsolated.String():
		return "This agent is isolated, so failed members may be alive; run serf doctor"
	}
	return "This agent has not joined its cluster; run serf doctor"
}

// body returns the members that need attention, a rule and the latest changes.
func (s *state) body(members []*member, space size, now time.Time) []line {
	changes := s.latestChanges()
	if len(members)+len(changes) == 0 && space.height > 0 {
		return []line{{{"No changes since " + clock(s.started), faint}}}
	}
	hasRule := space.height >= 3 && len(changes) > 0
	if hasRule {
		space.height--
	}
	rows := memberRows(space.height, len(members), len(changes))
	lines := memberLines(members, size{space.width, rows}, now)
	if hasRule {
		lines = append(lines, line{{strings.Repeat("-", space.width), faint}})
	}
	return append(lines, changeLines(changes[:min(space.height-rows, len(changes))], space.width, now)...)
}

// memberRows returns how many of the free rows are for members. If there is not enough room for
// everything, members and changes get half of it each.
func memberRows(free, members, changes int) int {
	return min(members, max(free-changes, (free+1)/2))
}

// statuses are the conditions other than alive, the most urgent first.
var statuses = []string{"failed", "down", "deploying", "drained", "leaving", "left", "none"}

var statusStyles = map[string]style{"failed": red, "down": yellow, "leaving": yellow}

// header returns the number of members for each status, followed by the agent, its health and the
// time, as far as they fit.
func (s *state) header(width int) line {
	count := s.census().count
	left := line{{fmt.Sprintf("%d alive", count["alive"]), bold}}
	for _, status := range statuses {
		if n := count[status]; n > 0 {
			text := fmt.Sprintf("%d %s", n, status)
			if slices.Contains(outageStates, status) { // these members are also counted as alive
				text = fmt.Sprintf("%d with a service %s", n, status)
			}
			left = append(left, span{gap, plain}, span{text, statusStyles[status]})
		}
	}
	name, health, at := display.Printable(s.agent), "", clock(s.at)
	if s.health != "" {
		health = "health " + display.Printable(s.health)
	}
	for _, parts := range [][]string{{name, health, at}, {name, at}, {at}} {
		parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
		right := strings.Join(parts, " · ")
		if space := width - cells(left.text()) - cells(right); space >= len(gap) {
			return append(left, span{strings.Repeat(" ", space) + right, plain})
		}
	}
	return left
}

// census is what the view needs from all selected members.
type census struct {
	count map[string]int // by status, and by the state of an outage
	// needAttention has the members that are not alive or have a service that is down, the most
	// urgent condition and the latest change first.
	needAttention []*member
	hasInstall    bool // a release is in progress on one of the members
}

// census reads the members only after a change, because there may be thousands.
func (s *state) census() *census {
	if s.counted != nil {
		return s.counted
	}
	c := &census{count: make(map[string]int)}
	for _, m := range s.members {
		if !s.filter.match(m.Member) {
			continue
		}
		c.count[m.Status]++
		c.hasInstall = c.hasInstall || isInstalling(m.Member)
		state := condition(m.Member)
		if state != m.Status {
			c.count[state]++
		}
		if state != "alive" {
			c.needAttention = append(c.needAttention, new(m))
		}
	}
	slices.SortFunc(c.needAttention, func(a, b *member) int {
		return cmp.Or(cmp.Compare(slices.Index(statuses, condition(a.Member)), slices.Index(statuses, condition(b.Member))),
			b.since.Compare(a.since), cmp.Compare(a.Name, b.Name))
	})
	s.counted = c
	return c
}

// The columns of the table of members, from left to right. The tags follow them.
const (
	statusColumn = iota
	nameColumn
	addressColumn
	ageColumn
	causeColumn
	columnCount
)

// memberLines returns a table of members. If there are too many, the last line has the number of
// the others.
func memberLines(members []*member, space size, now time.Time) []line {
	if space.height == 0 {
		return nil
	}
	more := 0
	if len(members) > space.height {
		shown := max(space.height-1, 1)
		members, more = members[:shown], len(members)-shown
	}
	rows := make([][]span, len(members))
	for i, m := range members {
		status := condition(m.Member)
		rows[i] = []span{
			statusColumn:  {display.Printable(status), statusStyles[status]},
			nameColumn:    {display.Printable(m.Name), bold},
			addressColumn: {display.Address(m.Member), plain},
			ageColumn:     {age(m.since, now), plain},
			causeColumn:   {truncate(outageText(m.Member), causeMax), statusStyles[status]},
		}
		if m.earlier {
			rows[i][ageColumn].text = ">" + rows[i][ageColumn].text
		}
		if m.failure != nil {
			rows[i][causeColumn].text = truncate(display.Printable(m.failure.Summary()), causeMax)
		} else if m.Status == "failed" && !m.AbsentSince.IsZero() {
			rows[i][causeColumn].text = "cause not known here" // it failed before the agent started
		}
	}
	widths := columnWidths(rows, space.width)
	var lines []line
	for i, m := range members {
		status := rows[i][statusColumn]
		l := line{{pad(status.text, widths[statusColumn]), status.style}}
		for column := nameColumn; column < columnCount; column++ {
			if cell, size := rows[i][column], widths[column]; size > 0 {
				l = append(l, span{gap + pad(truncate(cell.text, size), size), cell.style})
			}
		}
		if tags := display.Tags(m.Tags); tags != "" && space.width-cells(l.text())-len(gap) >= tagsMin {
			l = append(l, span{gap + tags, faint})
		}
		lines = append(lines, l)
	}
	if more > 0 && space.height > 1 {
		lines = append(lines, line{{fmt.Sprintf("… and %d more", more), faint}})
	}
	return lines
}

// columnWidths returns the widths of the columns for status, name, address, age and cause. A narrow
// window has no address, and then no cause and no age. An omitted column has the width 0.
func columnWidths(rows [][]span, width int) []int {
	widths := make([]int, columnCount)
	for _, row := range rows {
		for column, cell := range row {
			widths[column] = max(widths[column], cells(cell.text))
		}
	}
	room := func() int { // for the name
		free := width - widths[statusColumn]
		for _, w := range widths[addressColumn:] {
			if w > 0 {
				free -= w + len(gap)
			}
		}
		return free - len(gap)
	}
	if room() < min(widths[nameColumn], nameWithAddress) {
		widths[addressColumn] = 0
	}
	for _, column := range []int{causeColumn, ageColumn} {
		if room() < min(widths[nameColumn], nameWithAge) {
			widths[column] = 0
		}
	}
	widths[nameColumn] = min(widths[nameColumn], max(room(), 1))
	return widths
}

// age returns the time since at in its largest unit.
func age(at, now time.Time) string {
	d := now.Sub(at)
	switch {
	case at.IsZero():
		return "-"
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(int(d.Seconds()), 0))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

var changeStyles = map[string]style{
	"member-join": green, "member-failed": red, "member-leaving": yellow, "disconnected": red, "connected": green, "dropped": yellow,
}

// changeLines returns a line for each change.
func changeLines(changes []change, width int, now time.Time) []line {
	kindWidth := 0
	for _, c := range changes {
		kindWidth = max(kindWidth, cells(c.kind))
	}
	var lines []line
	for _, c := range changes {
		l := line{{moment(c.at, now) + gap, faint}, {pad(c.kind, kindWidth) + gap, changeStyles[c.kind]}}
		l = append(l, span{c.subject(width - cells(l.text())), plain})
		if c.text != "" {
			l = append(l, span{gap + c.text, faint})
		}
		lines = append(lines, l)
	}
	return lines
}

// moment returns the time of a change, or its date if it is older than a day. Both have the same
// length.
func moment(at, now time.Time) string {
	if now.Sub(at) > 24*time.Hour {
		return at.Format("Jan _2  ")
	}
	return clock(at)
}

func clock(at time.Time) string { return at.Format(time.TimeOnly) }

// subject returns as many names as fit into width, and the number of the others.
func (c *change) subject(width int) string {
	text := display.Printable(c.names[0])
	hidden := len(c.names) - 1 + c.more
	for _, name := range c.names[1:] {
		longer := text + ", " + display.Printable(name)
		if cells(longer+others(hidden-1)) > width {
			break
		}
		text = longer
		hidden--
	}
	if cells(text+others(hidden)) > width && hidden > 0 {
		return fmt.Sprintf("%s +%d", text, hidden)
	}
	return text + others(hidden)
}

func others(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" and %d more", n)
}
