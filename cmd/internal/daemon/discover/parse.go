package discover

import (
	"errors"
	"net/netip"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// instancesMax limits the instances of one message. An agent announces only itself.
	instancesMax = 16
	// instanceAddrsMax limits the addresses of one instance.
	instanceAddrsMax = 4
)

var (
	errNotAnswer = errors.New("discover: not an answer")
	errMessage   = errors.New("discover: malformed message")
)

// instance is a service instance in one message.
type instance struct {
	name  dnsmessage.Name
	named bool             // by a PTR record
	addrs []netip.AddrPort // empty unless there are SRV, TXT and address records
}

// parse returns the instances of the service in the response b, at most instancesMax. It skips
// unknown records.
func (s *service) parse(b []byte) ([]instance, error) {
	var p dnsmessage.Parser
	h, err := p.Start(b)
	if err != nil {
		return nil, errMessage
	}
	if !h.Response || h.OpCode != 0 {
		return nil, errNotAnswer
	}
	a := answers{service: s}
	if p.SkipAllQuestions() != nil || a.read(p.AnswerHeader, p.SkipAnswer, &p) != nil || p.SkipAllAuthorities() != nil ||
		a.read(p.AdditionalHeader, p.SkipAdditional, &p) != nil {
		return nil, errMessage
	}
	return a.instances(), nil
}

// answers collects the records of one message.
type answers struct {
	service *service
	list    []partialInstance
	hosts   []hostAddr
}

// partialInstance collects the records of one instance.
type partialInstance struct {
	instance
	located, described bool // by an SRV and a TXT record
	target             dnsmessage.Name
	port               uint16
}

// hostAddr is an A or AAAA record.
type hostAddr struct {
	host dnsmessage.Name
	addr netip.Addr
}

// read reads the records of one section. header and skip are the methods of p for this section.
func (a *answers) read(header func() (dnsmessage.ResourceHeader, error), skip func() error, p *dnsmessage.Parser) error {
	for {
		h, err := header()
		if err == dnsmessage.ErrSectionDone {
			return nil
		}
		if err == nil && a.wants(h) {
			err = a.take(h, p)
			if err == nil {
				continue
			}
		}
		if err := skip(); err != nil { // for example because a label contains a dot
			return err
		}
	}
}

// wants reports whether the body of a record is needed.
func (a *answers) wants(h dnsmessage.ResourceHeader) bool {
	if h.Class&^unicastBit != dnsmessage.ClassINET || h.TTL == 0 { // 0 is a goodbye
		return false
	}
	switch h.Type {
	case dnsmessage.TypePTR:
		return h.Name == a.service.name
	case dnsmessage.TypeSRV, dnsmessage.TypeTXT:
		return a.service.owns(h.Name.String())
	case dnsmessage.TypeA, dnsmessage.TypeAAAA:
		return len(a.hosts) < instancesMax*instanceAddrsMax
	}
	return false
}

// take reads the body of a record. After an error the caller must skip the record.
func (a *answers) take(h dnsmessage.ResourceHeader, p *dnsmessage.Parser) error {
	switch h.Type {
	case dnsmessage.TypePTR:
		body, err := p.PTRResource()
		if err != nil {
			return err
		}
		if a.service.owns(body.PTR.String()) {
			a.entry(body.PTR).named = true
		}
	case dnsmessage.TypeSRV:
		body, err := p.SRVResource()
		if err != nil {
			return err
		}
		about := a.entry(h.Name)
		about.located, about.target, about.port = true, body.Target, body.Port
	case dnsmessage.TypeTXT:
		if _, err := p.TXTResource(); err != nil {
			return err
		}
		a.entry(h.Name).described = true
	case dnsmessage.TypeA:
		body, err := p.AResource()
		if err != nil {
			return err
		}
		a.hosts = append(a.hosts, hostAddr{h.Name, netip.AddrFrom4(body.A)})
	case dnsmessage.TypeAAAA:
		body, err := p.AAAAResource()
		if err != nil {
			return err
		}
		a.hosts = append(a.hosts, hostAddr{h.Name, netip.AddrFrom16(body.AAAA).Unmap()})
	}
	return nil
}

// entry returns the entry of an instance. Above instancesMax, the entry is discarded.
func (a *answers) entry(name dnsmessage.Name) *partialInstance {
	for i := range a.list {
		if a.list[i].name == name {
			return &a.list[i]
		}
	}
	if len(a.list) == instancesMax {
		return new(partialInstance)
	}
	a.list = append(a.list, partialInstance{name: name})
	return &a.list[len(a.list)-1]
}

// instances combines the records.
func (a *answers) instances() []instance {
	var out []instance
	for _, about := range a.list {
		if about.located && about.described {
			for _, h := range a.hosts {
				if h.host == about.target && len(about.addrs) < instanceAddrsMax {
					about.addrs = append(about.addrs, netip.AddrPortFrom(h.addr, about.port))
				}
			}
		}
		out = append(out, about.instance)
	}
	return out
}

// usable reports whether an agent can have the address addr. Loopback addresses are accepted only
// if isLocal reports that the response is from this host.
func usable(addr netip.AddrPort, isLocal func() bool) bool {
	ip := addr.Addr()
	switch {
	case addr.Port() == 0, ip.IsUnspecified(), ip.IsMulticast(), ip == broadcastAddr:
		return false
	case ip.Is6() && ip.IsLinkLocalUnicast(): // requires an interface
		return false
	case ip.IsLoopback():
		return isLocal()
	}
	return true
}

// broadcastAddr is the address of all hosts of the local network.
var broadcastAddr = netip.AddrFrom4([4]byte{255, 255, 255, 255})
