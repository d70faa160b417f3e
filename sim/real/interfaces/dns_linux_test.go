package interfaces

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/sim/real/process"
)

func dnsCalls() []call {
	const a, srv, found, unknown = dnsmessage.TypeA, dnsmessage.TypeSRV, dnsmessage.RCodeSuccess, dnsmessage.RCodeNameError
	var calls []call
	for _, q := range []struct {
		kind dnsmessage.Type
		name string
		want dnsmessage.RCode
	}{
		{dnsmessage.TypeSOA, "", found},
		{dnsmessage.TypeNS, "", found},
		{a, "ns", found},
		{a, "7f000001.addr", found},
		{a, "mock-0001.node", found},
		{dnsmessage.TypeTXT, "mock-0001.node", found},
		{a, "gone.node", unknown},
		{a, "web.role.tag", found},
		{dnsmessage.TypeAAAA, "web.role.tag", found}, // no member has such an address
		{a, "http.service", found},
		{dnsmessage.TypeALL, "http.service", found},
		{srv, "_http._tcp", found},
		{srv, "_http._tcp.web.role.tag", found}, // all members of the tag offer the service
		{srv, "_http._tcp.db.role.tag", found},  // one does
		{srv, "_sql._tcp.web.role.tag", unknown},
	} {
		name := strings.TrimPrefix(q.name+".serf.internal.", ".")
		request := must((&dnsmessage.Message{
			Questions: []dnsmessage.Question{{Name: dnsmessage.MustNewName(name), Type: q.kind, Class: dnsmessage.ClassINET}},
		}).Pack())
		label := strings.TrimSpace(fmt.Sprint("DNS ", strings.TrimPrefix(q.kind.String(), "Type"), " ", q.name))
		calls = append(calls, call{label, 0, func(c *client) error { return c.ask("udp", request, q.want) }})
		if q.name == "_http._tcp" {
			framed := append(binary.BigEndian.AppendUint16(nil, uint16(len(request))), request...)
			calls = append(calls, call{label + " over TCP", 0, func(c *client) error { return c.ask("tcp", framed, q.want) }})
		}
	}
	return calls
}

// ask uses a new socket for each request, as resolvers do.
func (c *client) ask(network string, request []byte, want dnsmessage.RCode) error {
	conn, err := net.Dial(network, c.target.dns)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(process.Timeout))
	if _, err := conn.Write(request); err != nil {
		return err
	}
	response, err := readResponse(network, conn)
	if err != nil {
		return err
	}
	header, err := new(dnsmessage.Parser).Start(response)
	if err == nil && header.RCode != want {
		return fmt.Errorf("got %v, want %v", header.RCode, want)
	}
	return err
}

func readResponse(network string, conn net.Conn) ([]byte, error) {
	if network == "udp" {
		response := make([]byte, 512)
		n, err := conn.Read(response)
		return response[:n], err
	}
	var length uint16
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	response := make([]byte, length)
	return response, errorOf(io.ReadFull(conn, response))
}
