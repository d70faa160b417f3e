package discover

import (
	"reflect"
	"slices"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// messageBytesMax is the maximum size of a message. RFC 6762 §17.
	messageBytesMax = 9000
	// questionsMax limits the questions of one message.
	questionsMax = 8
	// knownMax limits the known answers of one message. Further ones are sent again.
	knownMax = 64
	// plainSeconds is how long a client of plain DNS may cache an answer. RFC 6762 §6.7.
	plainSeconds = 10
	// unicastBit in the class of a question requests a unicast response. RFC 6762 §5.4.
	unicastBit = 1 << 15
)

// question returns a query for name.
func question(id uint16, name dnsmessage.Name, t dnsmessage.Type) ([]byte, error) {
	m := dnsmessage.Message{
		ID:        id,
		Questions: []dnsmessage.Question{{Name: name, Type: t, Class: dnsmessage.ClassINET}},
	}
	return m.Pack()
}

// queryForOthers returns a query for the service that lists this agent as a known answer, so that it
// does not respond to itself by multicast. RFC 6762 §7.1.
func (s *service) queryForOthers() []byte {
	m := dnsmessage.Message{
		Questions: []dnsmessage.Question{{Name: s.name, Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}},
		Answers:   []dnsmessage.Resource{record(s.name, &dnsmessage.PTRResource{PTR: s.instance})},
	}
	text, err := m.Pack()
	if err != nil {
		return nil // impossible: the names were checked
	}
	return text
}

// answer returns the response to the query b from the given port, or nil if b does not concern s.
// toAll reports whether to send it by multicast, so that other clients can cache it.
func (s *service) answer(b []byte, from uint16) (answer []byte, toAll bool) {
	var p dnsmessage.Parser
	h, err := p.Start(b)
	if err != nil || h.Response || h.OpCode != 0 {
		return nil, false
	}
	var questions []dnsmessage.Question
	for range questionsMax {
		q, err := p.Question()
		if err != nil {
			break
		}
		questions = append(questions, q)
	}
	known := knownAnswers(&p)
	reply := dnsmessage.Message{Response: true, Authoritative: true}
	for _, q := range questions {
		records := without(s.records(q), known)
		reply.Answers = append(reply.Answers, records...)
		wantsMulticast := q.Class&unicastBit == 0
		toAll = toAll || (len(records) > 0 && wantsMulticast)
	}
	if len(reply.Answers) == 0 {
		return nil, false
	}
	if from != port { // a client that supports only plain DNS
		toAll = false
		reply.Questions = questions
		for i := range reply.Answers {
			reply.Answers[i].Header.TTL = plainSeconds
		}
	}
	if !toAll {
		reply.ID = h.ID
	}
	answer, err = reply.Pack()
	if err != nil {
		return nil, false // impossible: the names were checked
	}
	return answer, toAll
}

// knownAnswers returns the answers that a client listed as known, at most knownMax. It skips types
// that this agent does not announce: the parser would allocate the length that they declare.
func knownAnswers(p *dnsmessage.Parser) []dnsmessage.Resource {
	var known []dnsmessage.Resource
	if p.SkipAllQuestions() != nil {
		return nil
	}
	for len(known) < knownMax {
		h, err := p.AnswerHeader()
		if err != nil {
			break
		}
		switch h.Type {
		case dnsmessage.TypePTR, dnsmessage.TypeSRV, dnsmessage.TypeTXT, dnsmessage.TypeA, dnsmessage.TypeAAAA:
			r, err := p.Answer()
			if err != nil {
				return known
			}
			known = append(known, r)
		default:
			if p.SkipAnswer() != nil {
				return known
			}
		}
	}
	return known
}

// without returns the records that are not known. Records after a PTR record describe it and are
// only sent with it.
func without(records, known []dnsmessage.Resource) []dnsmessage.Resource {
	isKnown := func(r dnsmessage.Resource) bool {
		return slices.ContainsFunc(known, func(k dnsmessage.Resource) bool {
			return k.Header.Name == r.Header.Name && k.Header.TTL >= r.Header.TTL/2 && reflect.DeepEqual(k.Body, r.Body)
		})
	}
	if len(records) > 0 && records[0].Header.Type == dnsmessage.TypePTR && isKnown(records[0]) {
		return nil
	}
	return slices.DeleteFunc(records, isKnown)
}

// goodbye returns a message that removes the agent from the caches of other clients. RFC 6762
// §10.1.
func (s *service) goodbye() []byte {
	r := record(s.name, &dnsmessage.PTRResource{PTR: s.instance})
	r.Header.TTL = 0
	m := dnsmessage.Message{Response: true, Authoritative: true, Answers: []dnsmessage.Resource{r}}
	text, err := m.Pack()
	if err != nil {
		return nil // impossible: the names were checked
	}
	return text
}

// records returns the records that answer q.
func (s *service) records(q dnsmessage.Question) []dnsmessage.Resource {
	if class := q.Class &^ unicastBit; class != dnsmessage.ClassINET && class != dnsmessage.ClassANY {
		return nil
	}
	all := q.Type == dnsmessage.TypeALL
	switch q.Name.String() {
	case servicesName:
		if all || q.Type == dnsmessage.TypePTR {
			return []dnsmessage.Resource{record(q.Name, &dnsmessage.PTRResource{PTR: s.name})}
		}
	case s.name.String():
		if all || q.Type == dnsmessage.TypePTR {
			return slices.Concat([]dnsmessage.Resource{record(s.name, &dnsmessage.PTRResource{PTR: s.instance})}, s.srv(), s.txt())
		}
	case s.instance.String():
		switch {
		case all:
			return slices.Concat(s.srv(), s.txt())
		case q.Type == dnsmessage.TypeSRV:
			return s.srv()
		case q.Type == dnsmessage.TypeTXT:
			return s.txt()
		case q.Type == s.address().Header.Type:
			return []dnsmessage.Resource{s.address()}
		}
	}
	return nil
}

// srv returns the SRV record and the address that it refers to.
func (s *service) srv() []dnsmessage.Resource {
	body := &dnsmessage.SRVResource{Priority: srvPriority, Weight: srvWeight, Port: s.addr.Port(), Target: s.host}
	return []dnsmessage.Resource{record(s.instance, body), s.address()}
}

func (s *service) txt() []dnsmessage.Resource {
	return []dnsmessage.Resource{record(s.instance, &dnsmessage.TXTResource{TXT: []string{s.text}})}
}

// address returns an A or an AAAA record.
func (s *service) address() dnsmessage.Resource {
	ip := s.addr.Addr().Unmap()
	if ip.Is4() {
		return record(s.host, &dnsmessage.AResource{A: ip.As4()})
	}
	return record(s.host, &dnsmessage.AAAAResource{AAAA: ip.As16()})
}

func record(name dnsmessage.Name, body dnsmessage.ResourceBody) dnsmessage.Resource {
	h := dnsmessage.ResourceHeader{Name: name, Class: dnsmessage.ClassINET, TTL: answerSeconds}
	switch body.(type) {
	case *dnsmessage.PTRResource:
		h.Type = dnsmessage.TypePTR
	case *dnsmessage.SRVResource:
		h.Type = dnsmessage.TypeSRV
	case *dnsmessage.TXTResource:
		h.Type = dnsmessage.TypeTXT
	case *dnsmessage.AResource:
		h.Type = dnsmessage.TypeA
	case *dnsmessage.AAAAResource:
		h.Type = dnsmessage.TypeAAAA
	}
	return dnsmessage.Resource{Header: h, Body: body}
}
