package rpc

import (
	"context"

	"serf/agent/shared/valuetable"
)

// Value is the text of a shared value in its field Value, and the member that has set it in By.
type Value = valuetable.Value

// ValueResult is the outcome of [Client.SetValue]. For its fields, see
// [serf/agent/shared/valuetable.Result].
type ValueResult = valuetable.Result

// Values has the values that all members share. Its methods are called concurrently.
type Values interface {
	// Read returns the values by name, and a channel that is closed when they may have changed. The
	// map is not modified afterwards.
	Read(ctx context.Context) (_ map[string]Value, changed <-chan struct{}, _ error)
	// Write sets a value, or deletes it if text is empty. After an error, nothing has changed.
	Write(ctx context.Context, name, text string) (ValueResult, error)
}

func hasValues(cfg *ServerConfig) bool { return cfg.Values != nil }

type (
	valuesRequest   struct{ Name string }
	valuesReply     struct{ Values map[string]Value }
	setValueRequest struct{ Name, Value string }
)

var noValues = valuesReply{Values: map[string]Value{}}

func (c *conn) runValues(seq uint64, q valuesRequest) error {
	if err := valuetable.Check(q.Name, ""); err != nil && q.Name != "" {
		return c.replyBody(seq, err.Error(), noValues)
	}
	all, _, err := c.server.cfg.Values.Read(c.ctx)
	v, isSet := all[q.Name]
	switch {
	case isSet:
		all = map[string]Value{q.Name: v}
	case q.Name != "" || err != nil:
		all = noValues.Values
	}
	return c.replyBody(seq, errorText(err), valuesReply{all})
}

func (c *conn) runSetValue(seq uint64, q setValueRequest) error {
	r, err := c.server.cfg.Values.Write(c.ctx, q.Name, q.Value)
	return c.replyBody(seq, errorText(err), r)
}

// Values returns the values of the cluster by name. Unless name is empty, it returns only that
// value, if it is set. Agents without values reject it as an unsupported command and close the
// connection.
func (c *Client) Values(ctx context.Context, name string) (map[string]Value, error) {
	reply, err := fetch[valuesReply](ctx, c, request{command: "values", body: encode(valuesRequest{name}), long: true})
	if err == nil && reply.Values == nil {
		reply.Values = map[string]Value{}
	}
	return reply.Values, err
}

// SetValue sets a value on all members. An empty value deletes the name. After a *RemoteError,
// nothing has changed. After any other error, the change may be in effect.
func (c *Client) SetValue(ctx context.Context, name, value string) (ValueResult, error) {
	return fetch[ValueResult](ctx, c, request{command: "set-value", body: encode(setValueRequest{name, value}), long: true})
}
