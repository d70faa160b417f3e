package rpc

import (
	"context"
	"time"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/eventbus"
	"serf/swim/msgpack"
)

func (c *conn) runMembers(seq uint64) error {
	return c.replyMembers(seq, c.server.backend.Members())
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
	members, failure := c.server.selectMembers(c.ctx, q, current)
	if failure != "" {
		return c.replyBody(seq, failure, noMembers)
	}
	var tagsUnknown []string
	for _, m := range members {
		if q.Remembered && m.Tags == nil && m.Versions == (eventbus.Versions{}) {
			tagsUnknown = append(tagsUnknown, m.Name)
		}
	}
	return c.replyMembers(seq, members, tagsUnknown...)
}

// selectMembers returns the members that match q, or an error text.
func (s *Server) selectMembers(ctx context.Context, q filterRequest, current func() agent.RatedView) (
	members []*eventbus.Member, failure string,
) {
	done, err := s.load.Filter(ctx, q.Name, q.Status, q.Tags)
	if err != nil {
		return nil, s.overloaded(err)
	}
	defer done()
	f, err := newFilter(q)
	if err != nil {
		return nil, textRegexFailed + err.Error()
	}
	view := current()
	if members = view.Members; q.Remembered {
		members = view.Known()
	}
	if members, err = f.pass(ctx, members, time.Now); err != nil {
		return nil, textFilterCostly + err.Error()
	}
	doubt := control.Doubt(view, len(members))
	if doubt != nil && s.cfg.OnRefusal != nil {
		s.cfg.OnRefusal()
	}
	return members, errorText(doubt)
}

func (c *conn) replyMembers(seq uint64, members []*eventbus.Member, tagsUnknown ...string) error {
	done, err := c.server.load.Send(c.ctx)
	if err != nil {
		return c.replyBody(seq, c.server.overloaded(err), noMembers)
	}
	defer done()
	return c.replyWith(seq, "", func(p *chunkWriter) { appendMemberList(p, members, tagsUnknown...) })
}

func appendMemberList(p *chunkWriter, members []*eventbus.Member, tagsUnknown ...string) {
	p.buf = msgpack.AppendStr8String(msgpack.AppendMap(p.buf, 1+min(len(tagsUnknown), 1)), "Members")
	p.buf = msgpack.AppendArray(p.buf, len(members))
	for _, m := range members {
		p.buf = appendMember(p.buf, m)
		p.flushFull()
	}
	if len(tagsUnknown) > 0 {
		p.buf = appendMessage(msgpack.AppendStr8String(p.buf, "TagsUnknown"), tagsUnknown)
	}
}
