package experiment

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"serf/sim"
)

const (
	// reduceTries is the number of random seeds that are tried for each smaller number of hosts.
	reduceTries = 8
	// reduceBudget limits the virtual time of all tried trials together, multiplied by their hosts.
	// It is that of about 300 small trials.
	reduceBudget = 200 * time.Hour
)

// reducer looks for smaller trials that violate the same invariant.
type reducer struct {
	invariant string
	check     sim.Checker   // see Trial
	spent     time.Duration // of reduceBudget
}

// Reduce returns the smallest trial it finds that violates the same invariant: first with fewer
// hosts, then with fewer faults. The trial must have a Violation.
func (o *Outcome) Reduce() Outcome {
	least := *o
	if o.Trial.checkup {
		return least // has few hosts and no random faults
	}
	r := &reducer{invariant: o.Violation.Checker, check: o.Trial.check}
	if o.Trial.only == nil {
		least = r.fewerHosts(o)
	}
	numbers := least.Trial.numbers()
	for size := (len(numbers) + 1) / 2; size > 0; size /= 2 {
		for from := 0; from < len(numbers); {
			without := slices.Delete(slices.Clone(numbers), from, min(from+size, len(numbers)))
			if out, same := r.again(least.Trial.Seed, least.Trial.Hosts, without); same {
				least, numbers = out, without
			} else {
				from += size
			}
		}
	}
	return least
}

func (r *reducer) fewerHosts(o *Outcome) Outcome {
	for hosts := 2; hosts < min(o.Trial.Hosts, hostsSmallMax); hosts++ {
		for try := range uint64(reduceTries) {
			seed := o.Trial.Seed
			if try > 0 {
				seed = o.Trial.Seed*seedsPerSmall + try
			}
			if out, same := r.again(seed, hosts, nil); same {
				return out
			}
		}
	}
	return *o
}

// again runs a trial and reports whether it violates the same invariant. It has the faults with the
// given numbers, or all if numbers is nil.
func (r *reducer) again(seed uint64, hosts int, numbers []int) (Outcome, bool) {
	if r.spent > reduceBudget {
		return Outcome{}, false
	}
	t := DrawTrial(seed, hosts)
	t.check = r.check
	if numbers != nil {
		t.Select(numbers)
	}
	out, err := t.Run()
	r.spent += out.Virtual * time.Duration(hosts)
	return out, err == nil && out.Violation != nil && out.Violation.Checker == r.invariant
}

// numbers returns the numbers of the faults; see Select.
func (t *Trial) numbers() []int {
	if t.only != nil {
		return t.only
	}
	list := make([]int, len(t.Faults)+len(t.Aftermath))
	for i := range list {
		list[i] = i + 1
	}
	return list
}

// hostName matches the names of hosts.
var hostName = regexp.MustCompile(`n\d{5}`)

// historyMax is the maximum number of lines in a history. The first ones are omitted.
const historyMax = 60

// history runs the trial again. It returns the events of the members that the violation names, and
// their changing states in each other's tables.
func (o *Outcome) history() (names, lines []string) {
	names = hostName.FindAllString(o.Violation.Err.Error(), -1)
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 || o.Trial.checkup {
		return nil, nil
	}
	t := o.Trial
	t.trace = func(c *sim.Change) {
		if involves(c, names) {
			lines = append(lines, describeChange(c))
		}
	}
	if _, err := t.Run(); err != nil {
		return nil, nil // the first run had no error
	}
	if omitted := len(lines) - historyMax; omitted > 0 {
		lines = append([]string{fmt.Sprintf("(%d earlier lines are omitted)", omitted)}, lines[omitted:]...)
	}
	return names, lines
}

func involves(c *sim.Change, names []string) bool {
	if c.Event == "fault" {
		return true
	}
	if c.Event != "" {
		return slices.Contains(names, c.Hosts[0])
	}
	return slices.Contains(names, c.Member) && (slices.Contains(names, c.Observer) || len(names) == 1)
}

// describeChange describes a change in one line.
func describeChange(c *sim.Change) string {
	at := fmt.Sprintf("%10.3f s  ", c.At)
	switch c.Event {
	case "":
		// Without an event, the state of a member has changed. That is described below.
	case "fault":
		return at + "fault: " + strings.Join(strings.Fields(c.Fault), " ")
	default:
		return at + strings.Join(c.Hosts, " ") + ": " + c.Event
	}
	text := fmt.Sprintf("%s%s shows %s as %s instead of %s: %s", at, c.Observer, c.Member, c.New, c.Old, c.Cause)
	if len(c.Path) > 1 {
		text += " (" + strings.Join(c.Path, " > ") + ")"
	}
	return text
}

// Explain reduces a failed trial. It returns a description of the result: the faults, the history
// of the members involved, and the command that replays it.
func (o *Outcome) Explain() string {
	least := o.Reduce()
	var b strings.Builder
	if t := &least.Trial; len(t.numbers()) < len(o.Trial.numbers()) || t.Hosts < o.Trial.Hosts {
		fmt.Fprintf(&b, "reduced from %d to %d hosts, and from %d to %d faults:\n%v\n%v\n",
			o.Trial.Hosts, t.Hosts, len(o.Trial.numbers()), len(t.numbers()), t, least.Violation)
	}
	if timeline := least.Trial.Timeline(); timeline != "" {
		fmt.Fprintf(&b, "\nfaults, timed from when the cluster formed:\n%s", timeline)
	}
	if names, lines := least.history(); len(lines) > 0 {
		fmt.Fprintf(&b, "\nhistory of %s:\n%s\n", strings.Join(names, " and "), strings.Join(lines, "\n"))
	} else {
		fmt.Fprintf(&b, "\nlast changes:\n%s\n", strings.Join(least.Violation.Last, "\n"))
	}
	fmt.Fprintf(&b, "\nreplay: %s\n", least.replay())
	if !least.Trial.checkup {
		fmt.Fprintln(&b, "add -trace trial.html to see the states of all members over time")
	}
	return b.String()
}

// replay returns the command that runs the trial again.
func (o *Outcome) replay() string {
	t := &o.Trial
	if t.checkup {
		return fmt.Sprintf("serfsim swarm -seeds %d", t.Seed/checkupsPerSeed)
	}
	command := fmt.Sprintf("serfsim swarm -seeds %d -nodes %d -verbose", t.Seed, t.Hosts)
	if t.only == nil {
		return command
	}
	numbers := strings.Join(strings.Fields(strings.Trim(fmt.Sprint(t.only), "[]")), ",")
	if numbers == "" {
		numbers = "none"
	}
	return command + " -only " + numbers
}
