package standin

import (
	"net"
	"net/netip"
)

// Host is a pair of sockets at which stand-ins reply.
type Host struct {
	Addr    netip.AddrPort
	Packets *net.UDPConn
	Streams net.Listener
}

// Listen opens the sockets on a free port of ip.
func Listen(ip string) (h Host, err error) {
	if h.Streams, err = net.Listen("tcp", ip+":0"); err != nil {
		return h, err
	}
	h.Addr = netip.MustParseAddrPort(h.Streams.Addr().String())
	h.Packets, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(h.Addr))
	return h, err
}

// Serve lets m reply in the background until Close.
func (h Host) Serve(m *Members) {
	go func() {
		for conn, err := h.Streams.Accept(); err == nil; conn, err = h.Streams.Accept() {
			go m.HandleStream(conn)
		}
	}()
	go func() {
		buf := make([]byte, 64<<10)
		for n, from, err := h.Packets.ReadFromUDPAddrPort(buf); err == nil; n, from, err = h.Packets.ReadFromUDPAddrPort(buf) {
			m.HandlePacket(h.Addr, buf[:n], func(_ netip.AddrPort, reply []byte) { _, _ = h.Packets.WriteToUDPAddrPort(reply, from) })
		}
	}()
}

// Close closes the sockets.
func (h Host) Close() { _, _ = h.Streams.Close(), h.Packets.Close() }
