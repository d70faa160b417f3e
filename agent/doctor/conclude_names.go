package doctor

import (
	"fmt"
	"time"

	"serf/swim"
)

// lostClaimAgeMax is how long an agent is reported that has claimed a name and then exited.
const lostClaimAgeMax = 10 * time.Minute

// nameConflicts reports names that two agents use.
func (c *conclusion) nameConflicts() {
	for _, conflict := range c.conflicts {
		name := quote(conflict.Name)
		check := Check{ID: "conflict", Result: Fail, Member: conflict.Name, Address: conflict.Claimant.String(),
			Remedy: "set a unique -node on one of them and restart it" + restartsAnywhere}
		switch {
		case conflict.current && conflict.Name == c.local.name && conflict.Claimant == c.local.ListedAddr:
			check.Text = fmt.Sprintf("members list this agent at its former address %v and ignore its tags, "+
				"because no member is known to reach %v", conflict.Claimant, c.local.advertised)
			check.Remedy = "fix -advertise and restart this agent; if the new address is right, " +
				"run serf leave, wait until the members list the agent as left, and start it again" + restartsHere
		case conflict.current && conflict.Name == c.local.name:
			c.nameTaken = true
			check.Text = fmt.Sprintf("another agent also uses the name %s: %v", name, conflict.Claimant)
		case conflict.current:
			check.Text = fmt.Sprintf("two agents use the name %s: %v and %v", name, conflict.Addr, conflict.Claimant)
		case conflict.replaced || conflict.hasFailed || conflict.age > lostClaimAgeMax || conflict.Name == c.local.name:
			continue
		default:
			check.Result = Warn
			check.Text = fmt.Sprintf("%v ago, the name %s was claimed for %v, where no agent responds now: "+
				"a second agent with this name has exited, or the address is an old one", conflict.age.Round(time.Second), name, conflict.Claimant)
			check.Remedy = "if the log on that host ends with a name conflict, set a unique -node there and start the agent"
		}
		c.checks = append(c.checks, check)
	}
}

// sharesAddress returns another alive member with the address of p, which can be this agent, or "".
func (c *conclusion) sharesAddress(p *peer) string {
	if swim.SameAddr(p.addr, c.local.advertised) {
		return c.local.name
	}
	if others := c.where(func(o *peer) bool { return o != p && o.addr == p.addr && o.responds() }); len(others) > 0 {
		return others[0].name
	}
	return ""
}
