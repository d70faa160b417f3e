package rpc

import (
	"context"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/eventbus"
	"serf/swim/msgpack"
)

func (c *conn) runMembers(seq uint64) error {
	return c.replyMembers(seq, c.server.backend.Members(), nil)
}

func (c *conn) runMembersFiltered(seq uint64, q filterRequest) error {
	return c.filterMembers(seq, q, func() agent.RatedView {
		if q.Remembered {
			return agent.RatedView{View: c.server.backend.RatedView().View}
		}
		return agent.RatedView{View: &agent.View{Members: c.server.backend.Members()}}
	})
}

// runMembersStrict is like runMembersFiltered, but fails instead of sending a doubtful list. It is
// a command of its own, because agents ignore fields that they do not know.
func (c *conn) runMembersStrict(seq uint64, q filterRequest) error {
	return c.filterMembers(seq, q, c.server.backend.RatedView)
}

func (c *conn) filterMembers(seq uint64, q filterRequest, current func() agent.RatedView) error {
	members, absences, failure := c.server.selectMembers(c.ctx, q, current)
	if failure != "" {
		return c.replyBody(seq, failure, noMembers)
	}
	return c.replyMembers(seq, members, absences)
}

// selectMembers returns the members that match q, or an error text.
func (s *Server) selectMembers(ctx context.Context, q filterRequest, current func() agent.RatedView) (
	members []*eventbus.Member, absences []absenceRecord, failure string,
) {
	done, err := s.load.Filter(ctx, q.Name, q.Status, q.Tags)
	if err != nil {
		return nil, nil, s.overloaded(err)
	}
	defer done()
	f, err := newFilter(q)
	if err != nil {
		return nil, nil, textRegexFailed + err.Error()
	}
	view := current()
	members, err = f.pass(ctx, candidates(view.View, q), time.Now)
	if err != nil {
		return nil, nil, textFilterCostly + err.Error()
	}
	doubt := control.Doubt(view, len(members))
	if doubt != nil && s.cfg.OnRefusal != nil {
		s.cfg.OnRefusal()
	}
	return members, absencesOf(view.View, members), errorText(doubt)
}

// candidates returns the members to which the filters of q apply, sorted by name.
func candidates(view *agent.View, q filterRequest) []*eventbus.Member {
	switch {
	case !q.Remembered:
		return view.Members
	case !q.Private || len(view.Private) == 0:
		return view.Known()
	}
	all := slices.Concat(view.Known(), view.Private)
	slices.SortFunc(all, compareNames)
	return all
}

func compareNames(a, b *eventbus.Member) int { return strings.Compare(a.Name, b.Name) }

// absencesOf describes the remembered and private ones among members.
func absencesOf(view *agent.View, members []*eventbus.Member) (records []absenceRecord) {
	now := time.Now()
	for _, m := range members {
		absence, isAbsent := view.Absences[m.Name]
		if !isAbsent {
			continue
		}
		// The age is measured on the monotonic clock. The wall clock may have been set since the start.
		since := now.Add(-now.Sub(absence.Since))
		_, isPrivate := slices.BinarySearchFunc(view.Private, m, compareNames)
		records = append(records, absenceRecord{
			Name: m.Name, Since: since.Unix(), TagsUnknown: absence.TagsUnknown, Private: isPrivate,
		})
	}
	return records
}

func (c *conn) replyMembers(seq uint64, members []*eventbus.Member, absences []absenceRecord) error {
	done, err := c.server.load.Send(c.ctx)
	if err != nil {
		return c.replyBody(seq, c.server.overloaded(err), noMembers)
	}
	defer done()
	return c.replyWith(seq, "", func(p *chunkWriter) { appendMemberList(p, members, absences) })
}

func appendMemberList(p *chunkWriter, members []*eventbus.Member, absences []absenceRecord) {
	fields := 1
	if len(absences) > 0 {
		fields++
	}
	p.buf = msgpack.AppendStr8String(msgpack.AppendMap(p.buf, fields), "Members")
	p.buf = msgpack.AppendArray(p.buf, len(members))
	for _, m := range members {
		p.buf = appendMember(p.buf, m)
		p.flushFull()
	}
	if len(absences) > 0 {
		p.buf = appendMessage(msgpack.AppendStr8String(p.buf, "Remembered"), absences)
	}
}
