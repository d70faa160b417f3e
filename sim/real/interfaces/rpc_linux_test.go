package interfaces

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ugorji/go/codec"

	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/sim/real/process"
)

// queryTimeout leaves enough time for all replies. HashiCorp Serf always waits this long.
const queryTimeout = 2 * time.Second

// errorOf returns the error of a call whose result does not matter.
func errorOf[T any](_ T, err error) error { return err }

func rpcCalls() []call {
	ctx, web := context.Background(), map[string]string{"role": "web"} // the client has a timeout
	return []call{
		{"RPC handshake", shared, func(c *client) error { return c.target.dial(c.t).Close() }},
		{"RPC auth with the handshake", 0, (*client).authenticate},
		{"RPC members", shared, func(c *client) error { return c.checkMembers(c.rpc.Members(ctx)) }},
		{"RPC members-filtered by tag", shared, func(c *client) error { return errorOf(c.rpc.MembersFiltered(ctx, web, "", "")) }},
		{"RPC members-filtered by name", shared, func(c *client) error { return errorOf(c.rpc.MembersFiltered(ctx, nil, "", "real")) }},
		{"RPC members-strict", 0, func(c *client) error { return c.checkMembers(c.rpc.MembersStrict(ctx, nil, "", "")) }},
		{"RPC stats", shared, func(c *client) error { return errorOf(c.rpc.Stats(ctx)) }},
		{"RPC get-coordinate", shared, func(c *client) error {
			_, _, err := c.rpc.Coordinate(ctx, c.probed)
			return err
		}},
		{"RPC view-stats", 0, func(c *client) error { return errorOf(c.rpc.ViewStats(ctx)) }},
		{"RPC failures", 0, func(c *client) error { return errorOf(c.rpc.Failures(ctx)) }},
		{"RPC removed", 0, func(c *client) error { return errorOf(c.rpc.Removed(ctx)) }},
		{"RPC recent-events", 0, func(c *client) error { return errorOf(c.rpc.RecentEvents(ctx)) }},
		{"RPC stream and RPC stop", shared, func(c *client) error {
			s, err := c.rpc.Stream(ctx, "*")
			if err != nil {
				return err
			}
			return s.Stop(ctx)
		}},
		{"RPC monitor with the handshake", shared, (*client).readLog},
		{"RPC doctor (quick)", 0, func(c *client) error { return c.rpc.Doctor(ctx, doctor.Options{Quick: true}, func(doctor.Check) {}) }},
		{"RPC relay-run", 0, (*client).relayRun},
		{"RPC report-render", 0, func(c *client) error { return c.rpc.SendRenderReport(ctx, rpc.RenderReport{File: "/servers.conf"}) }},
		{"RPC set-value", 0, func(c *client) error { return errorOf(c.rpc.SetValue(ctx, "mode", fmt.Sprint(c.count))) }},
		{"RPC set-values", 0, func(c *client) error {
			return errorOf(c.rpc.SetValues(ctx, map[string]string{"mode": fmt.Sprint(c.count), "count": fmt.Sprint(c.count)}))
		}},
		{"RPC undo-values", 0, func(c *client) error { return errorOf(c.rpc.UndoValues(ctx, "mode", "count")) }},
		{"RPC read-values", 0, func(c *client) error { return errorOf(c.rpc.ReadValues(ctx, rpc.ValueQuery{Strict: true})) }},
		{"RPC value-uses", 0, func(c *client) error { return errorOf(c.rpc.ValueUses(ctx, nil, nil)) }},
		{"RPC values", 0, func(c *client) error { return errorOf(c.rpc.Values(ctx, "")) }},
		{"RPC join", shared, func(c *client) error { return errorOf(c.rpc.Join(ctx, []string{c.seed}, false)) }},
		{"RPC tags", shared, func(c *client) error {
			return c.rpc.UpdateTags(ctx, map[string]string{"rpc": fmt.Sprint(c.count)}, nil)
		}},
		{"RPC force-leave", shared | changesList, func(c *client) error { return c.rpc.ForceLeave(ctx, mockName(0), false) }},
		{"RPC query", shared, (*client).queryAll},
		{"RPC respond with its query", shared, (*client).respond},
		{"RPC list-keys", shared | asksAll, func(c *client) error { return errorOf(c.rpc.ListKeys(ctx)) }},
		{"RPC install-key", shared | asksAll, func(c *client) error { return errorOf(c.rpc.InstallKey(ctx, otherKey)) }},
		{"RPC use-key", shared | asksAll, func(c *client) error { return errorOf(c.rpc.UseKey(ctx, primaryKey)) }},
		{"RPC remove-key", shared | asksAll, func(c *client) error { return errorOf(c.rpc.RemoveKey(ctx, otherKey)) }},
		{"RPC expect-key", 0, func(c *client) error { return c.rpc.ExpectKey(ctx, expectedKey) }},
		{"RPC switch-key until its refusal, with expect-key", 0, (*client).checkSwitch},
		{"RPC event", shared, func(c *client) error { return c.rpc.UserEvent(ctx, "deploy", []byte("v1"), false) }},
		{"RPC leave", shared | stopsAgent, func(c *client) error { return c.rpc.Leave(ctx) }},
	}
}

func (c *client) checkMembers(list []rpc.Member, err error) error {
	if err == nil && len(list) != c.members {
		return fmt.Errorf("got %d members, want %d", len(list), c.members)
	}
	return err
}

// expectedKey is the key of a lock-out that never takes place.
const expectedKey = "bG9jay1vdXQgZXhhbXBsZQ=="

// checkSwitch asks all members whether they expect a key. The mocks do not, so the agent keeps its
// own. After a switch, no other call could reach them.
func (c *client) checkSwitch() error {
	if err := c.rpc.ExpectKey(c.t.Context(), expectedKey); err != nil {
		return err
	}
	r, err := c.rpc.SwitchKey(c.t.Context())
	if err == nil || len(r.Messages) == 0 {
		return fmt.Errorf("want a refusal that names the mocks, got %v", err)
	}
	return nil
}

func (c *client) authenticate() error {
	other, err := rpc.Dial(c.t.Context(), rpc.Options{Addr: c.target.RPC, AuthKey: token})
	if err != nil {
		return err
	}
	return other.Close()
}

// readLog reads the first of the recent log lines. A connection can have only one monitor.
func (c *client) readLog() error {
	other := c.target.dial(c.t)
	defer other.Close()
	m, err := other.Monitor(c.t.Context(), "info")
	if err == nil {
		_, _, err = m.Next(c.t.Context())
	}
	return err
}

// relayRun asks the agent for the state of its releases, which takes one request.
func (c *client) relayRun() error {
	var request []byte
	format := &codec.MsgpackHandle{WriteExt: true}
	codec.NewEncoderBytes(&request, format).MustEncode(map[string]any{"Version": 4, "Step": "status", "Member": "real", "Service": "api"})
	reply, err := c.rpc.RelayRun(c.t.Context(), "real", request)
	var fields struct{ Reply []byte }
	if err == nil && (codec.NewDecoderBytes(reply, format).Decode(&fields) != nil || len(fields.Reply) == 0) {
		return fmt.Errorf("got %q, want a reply from the member", reply)
	}
	return err
}

func (c *client) queryAll() error {
	q, err := c.rpc.Query(c.t.Context(), rpc.QueryParams{Name: "uptime", Timeout: queryTimeout})
	responses := -1
	for ; err == nil; responses++ {
		_, err = q.Next(c.t.Context())
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if responses < c.members {
		c.t.Logf("only %d of %d responses arrived", responses, c.members)
	}
	return nil
}

// respond sends a query to the agent itself, and responds to it.
func (c *client) respond() error {
	ctx := c.t.Context()
	s, err := c.rpc.Stream(ctx, "query:"+localQuery)
	if err != nil {
		return err
	}
	q, err := c.rpc.Query(ctx, rpc.QueryParams{Name: localQuery, Nodes: []string{"real"}, Timeout: process.Timeout})
	if err != nil {
		return err
	}
	defer q.Close()
	e, err := s.Next(ctx)
	if err != nil {
		return err
	}
	return errors.Join(c.rpc.Respond(ctx, e.ID, []byte("ok")), errorOf(q.Next(ctx)), s.Stop(ctx))
}
