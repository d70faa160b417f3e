package render

import (
	"cmp"
	"slices"

	"serf/agent/rpc"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/render/serverlist"
)

// drainsMax limits the servers in a report, which must fit into one request with the longest names.
// A further server is confirmed when the deploy of another has ended.
const drainsMax = 5000

// drains finds the servers in a deploy that the program no longer uses. A release waits for that
// before it runs its script.
//
// A browser that has connected before the reload can still send a request to a drained server. If
// that server refuses the connection, nginx and HAProxy try another one.
type drains struct {
	deploying []serverKey // in the latest view
	// only has the name of the server for each service that has just one outside maintenance.
	only map[string]string
	// absentSince has, for the deploying servers that the file lacks, the number of the first
	// reload that finds the file so. A later write keeps it, and so delays no confirmation.
	absentSince map[serverKey]uint64
	loaded      uint64 // the number of the last reload that has succeeded
}

// observe takes a new view. In a doubtful one, the rule lists a deploying server that passes its
// check, so no drain is certain.
func (d *drains) observe(v serverlist.View, c checks) {
	d.deploying, d.only = nil, map[string]string{}
	if !v.Trusted {
		return
	}
	for service := range c {
		var servers []string
		for _, m := range v.Members {
			s := servicetag.Tags(m.Tags).Service(service)
			if m.Status == "alive" && s.InDeploy {
				d.deploying = append(d.deploying, serverKey{service, m.Name})
			}
			if m.Status == "alive" && !m.Excluded && s.Port != 0 && s.State != servicetag.Drained {
				servers = append(servers, m.Name)
			}
		}
		if len(servers) == 1 {
			d.only[service] = servers[0]
		}
	}
	slices.SortFunc(d.deploying, func(a, b serverKey) int { return cmp.Compare(a.member, b.member) })
	d.deploying = d.deploying[:min(len(d.deploying), drainsMax)]
}

// forgetFile is called when another program has changed the file. The load balancer may have loaded
// that text.
func (d *drains) forgetFile() { d.absentSince = nil }

// update returns the deploying servers that the program lacks, and those that stay in the file for
// want of another. file is the page that the file has; it is nil if that is unknown. next is the
// page for the latest view, or nil. isBehind reports that an execution for that view has yet to
// end. requested is the number of the last reload that was requested.
func (d *drains) update(file, next *page, isBehind bool, requested uint64) (drained, kept []serverKey) {
	previous := d.absentSince
	d.absentSince = nil
	if len(d.deploying) == 0 || file == nil {
		return nil, nil
	}
	d.absentSince = map[serverKey]uint64{}
	inFile, inNext := file.addresses(), next.addresses()
	for _, key := range d.deploying {
		_, isInFile := inFile[key]
		_, isInNext := inNext[key]
		since, wasAbsent := previous[key]
		switch {
		case isInNext && next.kept[key.list]:
			kept = append(kept, key)
		case isInFile, isInNext, isBehind && !wasAbsent:
			// The file has the server, or a page of an earlier view may bring it back.
		case wasAbsent:
			d.absentSince[key] = since
		default:
			d.absentSince[key] = requested
		}
		if since, isAbsent := d.absentSince[key]; isAbsent && d.loaded >= since {
			drained = append(drained, key)
		}
	}
	return drained, kept
}

// listReports returns what the agent must know about each service of the template.
func (k *keeper) listReports() map[string]rpc.RenderedList {
	if k.options.Reload == "" {
		// Without a reload, all that this command can know is that the file was written.
		k.drains.loaded = k.reloader.latest.Load()
	}
	reports := map[string]rpc.RenderedList{}
	for name := range k.checks {
		if k.layout.mayUse(name) {
			reports[name] = rpc.RenderedList{
				Unserved:     k.page != nil && k.page.insteadOf(name) != "",
				CheckFailure: textOf(k.problems.checks[name]),
				OnlyReached:  k.samplers[name].OnlyReached(),
			}
		}
	}
	drained, kept := k.drains.update(k.output.delivered, k.page, k.executor.isBusy(), k.reloader.latest.Load())
	for _, key := range drained {
		if r, isUsed := reports[key.list]; isUsed {
			r.Drained = append(r.Drained, key.member)
			reports[key.list] = r
		}
	}
	for _, key := range kept {
		r := reports[key.list]
		r.Kept = append(r.Kept, key.member)
		reports[key.list] = r
	}
	// A release can then fail before the drain, and so can its dry run.
	for service, member := range k.drains.only {
		if r := reports[service]; len(r.Kept) == 0 && k.page.wouldKeep(service, member) {
			r.Kept = []string{member}
			reports[service] = r
		}
	}
	return reports
}

// wouldKeep reports whether member is all that a list has, and that list is not optional. p may be
// nil.
func (p *page) wouldKeep(service, member string) bool {
	if p == nil {
		return false
	}
	_, isRequired := p.kept[service]
	return isRequired && len(p.given[service]) == 1 && p.given[service][0].Name == member
}
