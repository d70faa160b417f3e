package rpc

import (
	"context"

	"serf/agent/internal/keyop"
	"serf/membership/coordinate"
)

// UserEvent sends an event to all members. With coalesce, members may deliver only the latest of
// several events with this name.
func (c *Client) UserEvent(ctx context.Context, name string, payload []byte, coalesce bool) error {
	body := encode(eventRequest{Coalesce: coalesce, Name: name, Payload: payload})
	return c.do(ctx, request{command: "event", body: body})
}

// UpdateTags deletes the tags in remove from the agent's tags, then adds set.
func (c *Client) UpdateTags(ctx context.Context, set map[string]string, remove []string) error {
	body := encode(tagsRequest{DeleteTags: remove, Tags: emptyIfNil(set)})
	return c.do(ctx, request{command: "tags", body: body, long: true})
}

// Respond responds to the query with the given Event.ID, which a stream of this client delivered.
func (c *Client) Respond(ctx context.Context, id uint64, payload []byte) error {
	body := encode(respondRequest{ID: id, Payload: payload})
	return c.do(ctx, request{command: "respond", body: body})
}

// InstallKey installs an additional key, in base64, on all members. All key operations return a
// result together with a *RemoteError if some members failed or did not respond. They follow
// agent.ForceKeys.
func (c *Client) InstallKey(ctx context.Context, key string) (KeyResult, error) {
	return c.keys(ctx, "install-key", encode(keyRequest{key}))
}

// UseKey makes an installed key the primary key, which members encrypt with.
func (c *Client) UseKey(ctx context.Context, key string) (KeyResult, error) {
	return c.keys(ctx, "use-key", encode(keyRequest{key}))
}

// RemoveKey removes a key from all members. The primary key cannot be removed.
func (c *Client) RemoveKey(ctx context.Context, key string) (KeyResult, error) {
	return c.keys(ctx, "remove-key", encode(keyRequest{key}))
}

// ExpectKey gives the agent a key, in base64, for a [Client.SwitchKey] on any member within an hour.
// No other member gets the key. HashiCorp Serf rejects the call as an unsupported command and closes
// the connection.
func (c *Client) ExpectKey(ctx context.Context, key string) error {
	_, err := c.keys(ctx, "expect-key", encode(keyRequest{key}))
	return err
}

// SwitchKey locks out the members named in without. It makes the expected key the only key of all
// members that expect it, and removes the other members. For its refusals and its result, see
// [serf/agent.Agent.SwitchKey].
func (c *Client) SwitchKey(ctx context.Context, without ...string) (KeyResult, error) {
	return c.keys(ctx, "switch-key", encode(switchRequest{without}))
}

// ListKeys returns the keys of all members.
func (c *Client) ListKeys(ctx context.Context) (KeyResult, error) {
	return c.keys(ctx, "list-keys", nil)
}

func (c *Client) keys(ctx context.Context, command string, body []byte) (KeyResult, error) {
	b, err := c.call(ctx, request{command: command, body: body, reply: true, long: true, force: keyop.Of(ctx).Force})
	if b == nil {
		return KeyResult{}, err
	}
	result, bad := decode[KeyResult](b)
	if bad != nil {
		return KeyResult{}, c.checkDecoded(bad)
	}
	result.Messages, result.PrimaryKeys = nilIfEmpty(result.Messages), nilIfEmpty(result.PrimaryKeys)
	return result, err
}

// Coordinate returns the network coordinate of a member, or false if the agent does not know it.
func (c *Client) Coordinate(ctx context.Context, node string) (coordinate.Coordinate, bool, error) {
	p, err := fetch[coordinateReply](ctx, c, request{command: "get-coordinate", body: encode(coordinateRequest{Node: node})})
	return p.coordinate(), p.Ok, err
}
