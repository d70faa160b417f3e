package rpc

import (
	"cmp"
	"context"
	"strconv"

	"serf/agent/internal/control"
	"serf/membership/valuetable"
)

// Value is the text of a shared value in its field Value, and the member that has set it in By.
type Value = valuetable.Value

// ValueResult is the outcome of [Client.SetValue]. For its fields, see
// [serf/membership/valuetable.Result].
type ValueResult = valuetable.Result

// Values has the values that all members share. Its methods are called concurrently.
type Values interface {
	// Read returns the values by name, and a channel that is closed when they may have changed. The
	// map is not modified afterwards.
	Read(ctx context.Context) (_ map[string]Value, changed <-chan struct{}, _ error)
	// History returns the latest change of each name, after a Read.
	History() map[string]ValueChange
	// Refresh compares the values with those of other members, and fails if that is not possible.
	Refresh(ctx context.Context) error
	// Write sets values as one change, and deletes those whose text is empty. After an error, nothing
	// has changed.
	Write(ctx context.Context, texts map[string]string, user string) (ValueResult, error)
}

// ValueChange is the latest change of a name. For its fields, see
// [serf/membership/valuetable.Change].
type ValueChange = valuetable.Change

// ValueQuery has the options of [Client.ReadValues].
type ValueQuery struct {
	// Strict makes the agent ask other members first. The read fails if it is cut off.
	Strict bool
	// Known has the texts that the caller knows, with "" for a name that is not set. Unless it is
	// empty, the read waits until one of these names has another text.
	Known map[string]string
}

func hasValues(cfg *ServerConfig) bool { return cfg.Values != nil }

type (
	valuesRequest struct {
		Name    string
		History bool `codec:",omitempty"`
	}
	valuesReply struct {
		Values  map[string]Value
		Changes map[string]ValueChange `codec:",omitempty"`
	}
	setValueRequest  struct{ Name, Value string }
	setValuesRequest struct{ Values map[string]string }
	changesReply     struct{ Changes map[string]ValueChange }
)

var (
	noValues  = valuesReply{Values: map[string]Value{}}
	noChanges = changesReply{Changes: map[string]ValueChange{}}
)

func (c *conn) runValues(seq uint64, q valuesRequest) error {
	if err := valuetable.Check(q.Name, ""); err != nil && q.Name != "" {
		return c.replyBody(seq, err.Error(), noValues)
	}
	all, _, err := c.server.cfg.Values.Read(c.ctx)
	if q.History && err == nil {
		return c.replyBody(seq, "", valuesReply{all, c.server.cfg.Values.History()})
	}
	v, isSet := all[q.Name]
	switch {
	case isSet:
		all = map[string]Value{q.Name: v}
	case q.Name != "" || err != nil:
		all = noValues.Values
	}
	return c.replyBody(seq, errorText(err), valuesReply{Values: all})
}

func (c *conn) runSetValue(seq uint64, q setValueRequest) error {
	return c.runSetValues(seq, setValuesRequest{map[string]string{q.Name: q.Value}})
}

func (c *conn) runSetValues(seq uint64, q setValuesRequest) error {
	r, err := c.server.cfg.Values.Write(c.ctx, q.Values, c.user())
	return c.replyBody(seq, errorText(err), r)
}

// user returns the name of the client's token, or its local account.
func (c *conn) user() string {
	if p := clientProcess(c.net); c.grant.Name == "" && p.known {
		return "uid " + strconv.Itoa(p.uid)
	}
	return c.grant.Name
}

func (c *conn) runReadValues(seq uint64, q ValueQuery) error {
	ctx, stop := c.grant.While(c.ctx, control.ReadEvents)
	defer stop()
	for store := c.server.cfg.Values; ; {
		var err error
		if q.Strict {
			err = store.Refresh(ctx)
		}
		all, changed, unknown := store.Read(ctx)
		if err = cmp.Or(err, unknown); err != nil {
			return c.replyBody(seq, err.Error(), noChanges)
		}
		differs := len(q.Known) == 0
		for name, text := range q.Known {
			differs = differs || all[name].Value != text
		}
		if differs {
			return c.replyBody(seq, "", changesReply{store.History()})
		}
		select {
		case <-changed:
		case <-c.inputEnded: // nothing else shows that the client is gone
			return errHangUp
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ReadValues returns the latest change of each name, including recent deletions.
func (c *Client) ReadValues(ctx context.Context, q ValueQuery) (map[string]ValueChange, error) {
	reply, err := fetch[changesReply](ctx, c, request{command: "read-values", body: encode(q), long: true})
	return reply.Changes, err
}

// ValueChanges is ReadValues without options. Agents of the last release report only Value and By.
func (c *Client) ValueChanges(ctx context.Context) (map[string]ValueChange, error) {
	reply, err := fetch[valuesReply](ctx, c, request{command: "values", body: encode(valuesRequest{History: true}), long: true})
	if reply.Changes == nil {
		reply.Changes = map[string]ValueChange{}
		for name, v := range reply.Values {
			reply.Changes[name] = ValueChange{Value: v.Value, By: v.By}
		}
	}
	return reply.Changes, err
}

// SetValues is SetValue for several names, as one change.
func (c *Client) SetValues(ctx context.Context, values map[string]string) (ValueResult, error) {
	if len(values) == 1 { // only for agents of the last release
		for name, value := range values {
			return c.SetValue(ctx, name, value)
		}
	}
	return fetch[ValueResult](ctx, c, request{command: "set-values", body: encode(setValuesRequest{values}), long: true})
}

// Values returns the values of the cluster by name. Unless name is empty, it returns only that
// value, if it is set. Agents without values reject it as an unsupported command and close the
// connection.
func (c *Client) Values(ctx context.Context, name string) (map[string]Value, error) {
	reply, err := fetch[valuesReply](ctx, c, request{command: "values", body: encode(valuesRequest{Name: name}), long: true})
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
