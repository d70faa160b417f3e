package membership

import (
	"time"

	"serf/eventbus"
	"serf/swim"
)

// relayProtocolMin is the first gossip protocol version whose members relay responses.
const relayProtocolMin = 5

// TestPath tests the network path to an address with a ping. Done contains the result; its Err is
// nil if an ack arrived. The test changes the status of no member.
//
// It returns ErrStopped, ErrBusy, or an error if the address is invalid. In these cases nothing has
// changed.
func (c *Cluster) TestPath(now time.Time, token Token, t swim.PathTest) error {
	if c.env.Stopped() {
		return ErrStopped
	}
	if _, _, running := c.commands.Len(); running >= c.cfg.CommandsMax {
		return ErrBusy
	}
	x, err := c.node.TestPath(now, t)
	if err != nil {
		return err
	}
	c.commands.AddPathTest(token, x)
	c.drainSwim(now)
	return nil
}

// TestReturnPath asks the member at an address to send a response to the running query id back to
// this member, in a packet that is almost as long as the longest ones. The response is reported as
// one of the named member. HashiCorp Serf supports this, too: replies to queries can be relayed by
// other members.
//
// It returns ErrStopped, or an error if the member is unknown or too old.
func (c *Cluster) TestReturnPath(now time.Time, id eventbus.QueryID, member string) error {
	if c.env.Stopped() {
		return ErrStopped
	}
	m := c.table.Member(member)
	if m == nil || m.Versions[1] < relayProtocolMin {
		return ErrNoRelay
	}
	encode := func(payload []byte) []byte {
		response := eventbus.ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte(member), Payload: payload}
		return eventbus.AppendRelayTo(nil, c.env.Addr(), c.env.Name(), eventbus.AppendResponse(nil, &response))
	}
	const lengthBytes = 3 // of the payload
	payload := make([]byte, max(c.cfg.messageMax()-len(encode(nil))-lengthBytes, 0))
	for i := range payload {
		payload[i] = byte(c.env.Rand().Uint32()) // random data cannot be compressed
	}
	message := encode(payload)
	c.gossip.Send(now, m.Addr, message, false)
	return nil
}
