package interfaces

import (
	"fmt"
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
		calls = append(calls, call{label, 0, func(c *client) error { return c.ask(request, q.want) }})
	}
	return calls
}

// ask uses a new socket for each request, as resolvers do.
func (c *client) ask(request []byte, want dnsmessage.RCode) error {
	conn, err := net.Dial("udp", c.target.dns)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(process.Timeout))
	response := make([]byte, 512)
	if _, err = conn.Write(request); err == nil {
		_, err = conn.Read(response)
	}
	if err != nil {
		return err
	}
	header, err := new(dnsmessage.Parser).Start(response)
	if err == nil && header.RCode != want {
		return fmt.Errorf("got %v, want %v", header.RCode, want)
	}
	return err
}
