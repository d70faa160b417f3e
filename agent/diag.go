package agent

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/netaddr"
	"serf/agent/internal/views"
	"serf/eventbus"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
)

// This file serves package doctor: that of this agent, and those of other members.

func init() {
	diag.Open = func(agent any) diag.Access { return &access{agent: agent.(*Agent)} }
}

const (
	// callbacksMax is the maximum number of concurrent callbacks. One doctor requests up to 8.
	callbacksMax = 32
	// keyringsTimeout is how long a doctor waits for responses before it asks for keys again.
	keyringsTimeout = 2 * time.Second
)

// diagnostics is the state of an agent for doctors.
type diagnostics struct {
	settings  diag.Settings
	taps      atomic.Pointer[[]*diag.Tap] // nil while no doctor has run
	tapsMu    sync.Mutex                  // serialises changes of taps
	callbacks atomic.Int64                // in progress
}

func (d *diagnostics) open(cfg *Config) {
	s := &cfg.Cluster.Swim
	d.settings = diag.Settings{
		ProbeInterval: s.ProbeInterval, ProbeTimeout: s.ProbeTimeout, RestartGrace: s.RestartGrace,
		ToleratedPause: s.ToleratedPause, SuspicionMult: s.SuspicionMult,
		PacketBytes: s.PacketBytesMax + cfg.Envelope.Overhead(cfg.Keyring),
	}
}

// consume passes a message to the running doctors, and reports whether it was meant for one.
func (d *diagnostics) consume(from netip.AddrPort, at time.Time, message []byte) bool {
	taps := d.taps.Load()
	return taps != nil && slices.ContainsFunc(*taps, func(tap *diag.Tap) bool { return (*tap)(from, at, message) })
}

// setTap adds or removes a tap.
func (d *diagnostics) setTap(tap *diag.Tap, on bool) {
	d.tapsMu.Lock()
	defer d.tapsMu.Unlock()
	var taps []*diag.Tap
	if old := d.taps.Load(); old != nil {
		taps = slices.DeleteFunc(slices.Clone(*old), func(t *diag.Tap) bool { return t == tap })
	}
	if on {
		taps = append(taps, tap)
	}
	d.taps.Store(&taps)
}

// reportTo returns the ack for a ping with a request, which came from the given address.
func (a *Agent) reportTo(from netip.AddrPort, r diag.Request, ping []byte) []byte {
	m, _ := swim.DecodePing(ping) // the state machine has accepted it
	report := diag.Report{Settings: a.diagnostics.settings, From: from.Addr().Unmap().WithZone("")}
	report.Failures = a.failures.Count(string(m.SourceNode), time.Now())
	if r == diag.WantCallback || r == diag.WantPacket {
		report.Callback = a.callBack(r, &m)
	}
	report.Time = time.Now()
	return report.Ack(m.Sequence)
}

// callBack contacts the sender of a ping with a stream or a packet. It contacts only addresses of
// members, so that a forged request cannot direct traffic to another host.
func (a *Agent) callBack(r diag.Request, ping *swim.Ping) diag.Outcome {
	defer a.diagnostics.callbacks.Add(-1)
	m := views.Find(a.View(), string(ping.SourceNode))
	if a.diagnostics.callbacks.Add(1) > callbacksMax || m == nil || !swim.SameAddr(m.Addr, ping.Source) {
		return ""
	}
	x := &access{agent: a}
	if r == diag.WantPacket {
		if x.SendFromNewPort(m.Addr, swim.AppendAck(nil, &swim.Ack{Sequence: ping.Sequence})) != nil {
			return diag.Local
		}
		return diag.Sent
	}
	ctx, cancel := context.WithTimeout(a.ctx, diag.CallbackTimeout)
	defer cancel()
	return x.Exchange(ctx, m.Addr, swim.AppendPing(nil, &swim.Ping{Node: ping.SourceNode}), false).Outcome
}

// access implements diag.Access.
type access struct {
	agent  *Agent
	sealer *envelope.Sealer // of packets, which must not be sent concurrently
}

func (x *access) Send(to netip.AddrPort, message []byte) error {
	packet, err := x.seal(message)
	if err == nil {
		_, err = x.agent.transport.WriteBatch([]transport.Outgoing{{To: to, Data: packet}})
	}
	return err
}

func (x *access) SendFromNewPort(to netip.AddrPort, message []byte) error {
	sockets, ok := x.agent.transport.(*transport.Net)
	if !ok {
		return errors.ErrUnsupported
	}
	packet, err := x.seal(message)
	if err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(sockets.LocalAddr().Addr(), 0)))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.WriteToUDPAddrPort(packet, netaddr.Unmap(to))
	return err
}

// seal returns the packet with one message.
func (x *access) seal(message []byte) ([]byte, error) {
	a := x.agent
	if x.sealer == nil {
		x.sealer = newSealer(a.envelope)
	}
	x.sealer.SetLabel(a.labels.current.Load().SentLabel())
	packet, err := x.sealer.SealPacket(nil, a.Keyring(), message, []uint16{uint16(len(message))}, false)
	if err == nil {
		a.countEncryption()
	}
	return packet, err
}

func (x *access) Tap(f diag.Tap) (stop func()) {
	x.agent.diagnostics.setTap(&f, true)
	return func() { x.agent.diagnostics.setTap(&f, false) }
}

func (x *access) Exchange(ctx context.Context, to netip.AddrPort, request []byte, closeWrite bool) diag.Reply {
	a := x.agent
	conn, err := a.transport.Dial(ctx, to)
	if err != nil {
		return diag.DialFailure(err)
	}
	defer conn.Close()
	defer closeWith(ctx, conn)()
	reply := x.request(conn, request, closeWrite)
	if errors.Is(reply.Err, net.ErrClosed) && ctx.Err() != nil {
		reply = diag.StreamFailure(ctx.Err())
	}
	if local, err := netip.ParseAddrPort(conn.LocalAddr().String()); err == nil {
		reply.Source = local.Addr().Unmap().WithZone("")
	}
	return reply
}

func (x *access) request(conn net.Conn, request []byte, closeWrite bool) diag.Reply {
	a := x.agent
	wire := a.labels.current.Load()
	if err := a.send(conn, wire.SentLabel(), request, true); err != nil {
		return diag.StreamFailure(err)
	}
	if tcp, ok := conn.(*net.TCPConn); ok && closeWrite {
		_ = tcp.CloseWrite() // reading reports a broken connection
	}
	in, err := a.receive(conn, envelope.NewScanner(*wire, a.Keyring(), false), nil)
	defer in.release(a)
	switch {
	case err != nil:
		return diag.StreamFailure(err)
	case in.state != nil:
		return diag.Reply{Outcome: diag.Replied, State: in.state}
	}
	return diag.DecodeReply(in.message)
}

func (x *access) Keyrings(ctx context.Context) map[string]eventbus.KeyResponse {
	rings := make(map[string]eventbus.KeyResponse)
	for i := 0; i < keyCheckAttempts && x.agent.lacksKeyrings(rings); i++ {
		attempt, cancel := context.WithTimeout(ctx, keyringsTimeout)
		_ = x.agent.askForKeyrings(attempt, rings) // the doctor reports members without a response
		cancel()
	}
	return rings
}

func (x *access) Facts() diag.Facts {
	a := x.agent
	wire := *a.labels.current.Load()
	f := diag.Facts{Settings: a.diagnostics.settings, SendsLabel: wire.SentLabel() != ""}
	wire.Label = wire.SentLabel()
	checksumBytes := envelope.Config{}.Overhead(nil) // Send adds none
	f.OverheadBytes = wire.Overhead(a.Keyring()) - checksumBytes
	if a.snapshot != nil {
		f.SnapshotReplacedAt, f.SnapshotErr = a.snapshot.Trouble()
	}
	a.incidents.AddTo(&f)
	return f
}

func (x *access) Failures(member string) int { return x.agent.failures.Count(member, time.Now()) }

func (x *access) TaggedSince(member, tag string) time.Time {
	return x.agent.incidents.TaggedSince(member, tag)
}
