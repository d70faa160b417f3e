package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// conclude turns evidence into findings. It is a pure function.
//
// A finding names a cause only if the evidence excludes the others, including random loss.
// Otherwise it lists the candidates, and its remedy tells them apart. A check is ok only if it was
// tested.
func conclude(e *evidence) []Check {
	c := &conclusion{evidence: e}
	if !e.local.unknown {
		c.address()
	}
	c.joinAddresses()
	if !e.local.running {
		return c.checks
	}
	if e.local.quick {
		c.skip("peer", "a quick run does not test members")
	} else {
		c.nameConflicts()
		c.peers()
		c.inbound()
		c.loss()
		c.delay()
		c.paths()
		c.timing()
		c.clocks()
		c.keys()
	}
	c.foreignGossip()
	return c.checks
}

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

// where returns the tested members for which f is true.
func (e *evidence) where(f func(*peer) bool) []*peer {
	return slices.DeleteFunc(slices.Clone(e.members), func(p *peer) bool { return !f(p) })
}

// finding is a problem with one peer.
type finding struct {
	*peer
	result           Result
	id, text, remedy string
	// here replaces the remedy if all members have this problem, so that this host is the likeliest
	// place. It is empty if the cause is elsewhere even then.
	here string
}

// summaryMin is the number of members with the same problem that get one line together.
const summaryMin = 6

// addFindings adds the findings about members. total is the number of members that could have them.
func (c *conclusion) addFindings(findings []finding, total int) {
	for len(findings) > 0 {
		first := findings[0]
		var same []*peer
		isSame := func(f finding) bool { return f.id == first.id && f.text == first.text }
		for _, f := range findings {
			if isSame(f) {
				same = append(same, f.peer)
			}
		}
		switch {
		case len(same) > 1 && len(same) == total && first.here != "":
			c.add(Fail, first.id, first.here, "%s: %s", listMembers(same), first.text)
		case len(same) >= summaryMin && first.name != c.local.named:
			c.add(first.result, first.id, fmt.Sprintf("for %s: %s", first.inRemedy(), first.remedy), "%s: %s", listMembers(same), first.text)
		default:
			c.addFinding(first)
			findings = findings[1:]
			continue
		}
		findings = slices.DeleteFunc(findings, isSame)
	}
}

// addShared adds one finding about several members.
func (c *conclusion) addShared(peers []*peer, f finding) {
	if f.peer = peers[0]; len(peers) == 1 {
		c.addFinding(f)
		return
	}
	c.add(f.result, f.id, f.remedy, "%s: %s", listMembers(peers), f.text)
}

func (c *conclusion) addFinding(f finding) {
	if f.name == c.local.named {
		f.text += f.history()
	}
	c.checks = append(c.checks, Check{
		ID: f.id, Result: cmp.Or(f.result, Fail), Text: f.label() + ": " + f.text, Remedy: f.remedy, Member: f.name, Address: f.addr.String(),
	})
}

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
