package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// conclude turns evidence into findings. It is a pure function.
//
// A finding says what was seen. It names a cause only if the evidence excludes the others,
// including random loss; otherwise its remedy tells the candidates apart. A step that cannot be
// undone begins with its condition. A check is ok only if it was tested.
//
// A step that changes something must be safe for every cause of the symptom, and needs a test that
// follows it. Otherwise the remedy refers to the manual. See sim/real/doctor. A step that needs a
// restart ends with a mark; see restart.go.
func conclude(e *evidence) []Check {
	// The steps run in the order of the output, but some also need earlier ones:
	//
	//   - address sets badAddress, for joinAddresses, peers, inbound and paths.
	//   - nameConflicts sets nameTaken, for peers and inbound.
	//   - peers, foreignGossip and reversePath read the findings that precede them.
	c := &conclusion{evidence: e}
	c.earlierFailures()
	if e.local.running || (!e.local.unknown && !e.local.isStartJudged) {
		c.address()
	}
	c.addressAfterRestart()
	c.joinAddresses()
	if !e.local.running {
		return c.checks
	}
	c.labels()
	c.nameConflicts()
	c.peers()
	c.inbound()
	c.loss()
	c.delay()
	c.paths()
	c.timing()
	c.clocks()
	c.keys()
	c.foreignGossip()
	c.reversePath()
	return c.checks
}

// Steps that refer to the manual.
const (
	seeAddress   = "see the manual: reference/doctor.md#addresses"
	seeClock     = "see the manual: reference/doctor.md#clocks"
	seeEvents    = "see the manual: reference/doctor.md#events-and-handlers"
	seeLabels    = "see the manual: joining.md#add-a-label-to-a-running-cluster"
	seeLockOut   = "see the manual: keys.md#if-a-host-missed-the-lock-out"
	seeNames     = "see the manual: reference/doctor.md#names"
	seeNetwork   = "see the manual: reference/doctor.md#routes-and-packet-sizes"
	seeResources = "see the manual: reference/doctor.md#resources"
	seeRestarts  = "see the manual: reference/doctor.md#restarts"
	seeRotation  = "see the manual: keys.md#replacing-the-key"
)

// conclusion holds the findings of conclude so far.
type conclusion struct {
	*evidence
	checks []Check
	// badAddress is set if other members cannot reach the advertised address. That explains most
	// other observations.
	badAddress bool
	nameTaken  bool // another agent has the name of this one
}

func (c *conclusion) add(result Result, id, remedy, format string, args ...any) {
	c.checks = append(c.checks, Check{ID: id, Result: result, Text: fmt.Sprintf(format, args...), Remedy: remedy})
}

func (c *conclusion) ok(id, format string, args ...any)   { c.add(OK, id, "", format, args...) }
func (c *conclusion) skip(id, format string, args ...any) { c.add(Skip, id, "", format, args...) }

// addFor adds check once for each of the members.
func (c *conclusion) addFor(peers []*peer, check Check) {
	for _, p := range peers {
		check.Member, check.Address = p.name, ""
		if p.addr.IsValid() {
			check.Address = p.addr.String()
		}
		c.checks = append(c.checks, check)
	}
}

// where returns the tested members for which f is true.
func (e *evidence) where(f func(*peer) bool) []*peer { return filter(e.members, f) }

func filter(peers []*peer, f func(*peer) bool) []*peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p *peer) bool { return !f(p) })
}

// finding is a problem with one peer.
type finding struct {
	*peer
	result                 Result // empty: Fail
	id, code, text, remedy string
	// remote is set if the cause is not on this host, even if all members have the problem.
	remote bool
}

// addFindings adds one finding for each problem. total is the number of members that could have it.
//
// Findings are the same problem if their IDs and texts are equal, so a text that names its member
// is never merged. The group gets the remedy of its first member. addFindings overwrites findings.
func (c *conclusion) addFindings(findings []finding, total int) {
	for len(findings) > 0 {
		first := findings[0]
		var same []*peer
		findings = slices.DeleteFunc(findings, func(f finding) bool {
			if f.id != first.id || f.text != first.text {
				return false
			}
			same = append(same, f.peer)
			return true
		})
		// A remedy that names the first member must not seem to be about that member alone. If all
		// members have a problem that is not remote, addShared points to this host instead.
		isSpecific := strings.Contains(first.remedy, first.addr.Addr().String()) || strings.Contains(first.remedy, " "+first.inRemedy())
		if len(same) > 1 && isSpecific && (len(same) < total || first.remote) {
			first.remedy = fmt.Sprintf("these steps use %s as an example; %s", first.inRemedy(), first.remedy)
		}
		c.addShared(same, first, total)
	}
}

// addShared adds one finding about one or more of total members.
func (c *conclusion) addShared(peers []*peer, f finding, total int) {
	check := Check{ID: f.id, Code: f.code, Result: cmp.Or(f.result, Fail), Remedy: f.remedy,
		Text: listMembers(peers) + ": " + f.text}
	if len(peers) == 1 {
		check.Text = peers[0].label() + ": " + f.text
	} else if len(peers) == total && !f.remote {
		check.Remedy = fmt.Sprintf("all paths are affected, so start with this host (%v); %s", c.local.advertised.Addr(), f.remedy)
	}
	check.Text += c.shared(peers)
	if i := slices.IndexFunc(peers, c.isNamed); i >= 0 && f.id != "failures" {
		check.Text += peers[i].history()
	}
	if f.id == "peer" && c.isSerious(peers) {
		check.Result = Fail
	}
	c.addFor(peers, check)
}

func (e *evidence) isNamed(p *peer) bool { return p.name == e.local.named }

// listMembers returns the name of one member, or the number and the first names of several.
func listMembers(peers []*peer) string {
	names := make([]string, len(peers))
	for i, p := range peers {
		names[i] = quote(p.name)
	}
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprintf("%d members (%s)", len(names), shorten(names))
}

// shorten returns the first items of a long list.
func shorten(items []string) string {
	const max = 5
	if len(items) > max {
		return strings.Join(items[:max], ", ") + " …"
	}
	return strings.Join(items, ", ")
}

// count returns n with a noun in singular or plural.
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
