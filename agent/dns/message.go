package dns

import (
	"encoding/binary"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// plainBytesMax is the maximum size of a UDP response to clients without EDNS. RFC 1035
	// §4.2.1.
	plainBytesMax = 512
	// packetBytesMax is the maximum size of a UDP response to another host. It avoids fragments,
	// which are often lost.
	packetBytesMax = 1232
	// localPacketBytesMax is the maximum size of a UDP response to this host. HAProxy does not ask
	// again over TCP.
	localPacketBytesMax = 8192
	// headBytes is the size of the header of a message, and of a question without its name.
	headBytes = 12 + 4
	// streamBytesMax is the maximum size of a TCP response.
	streamBytesMax = 1<<16 - 1
	// optionBytes is the size of the OPT record that ends a response to clients with EDNS.
	optionBytes = 11

	badVersion dnsmessage.RCode = 16 // RFC 6891 §9

	typeIXFR dnsmessage.Type = 251
	typeAXFR dnsmessage.Type = 252
)

// request is a parsed request.
type request struct {
	header    dnsmessage.Header
	question  dnsmessage.Question
	edns      bool
	size      int              // maximum size of a UDP response
	localSize int              // maximum size of a UDP response to this host
	failure   dnsmessage.RCode // the reason why the request is rejected, or 0
}

// parse parses a request. It reports false for messages that get no response.
func parse(b []byte) (r request, ok bool) {
	var p dnsmessage.Parser
	var err error
	if r.header, err = p.Start(b); err != nil || r.header.Response {
		return r, false
	}
	r.size, r.localSize = plainBytesMax, plainBytesMax
	if r.header.OpCode != 0 {
		r.failure = dnsmessage.RCodeNotImplemented
		return r, true
	}
	// From here on, an early return rejects the request as malformed unless it sets another code.
	// Only a request that was read to its end gets RCodeSuccess.
	r.failure = dnsmessage.RCodeFormatError
	if questions := binary.BigEndian.Uint16(b[4:]); questions != 1 {
		return r, true
	}
	question, err := p.Question()
	if err != nil {
		return r, true
	}
	r.question = question
	if p.SkipAllQuestions() != nil || p.SkipAllAnswers() != nil || p.SkipAllAuthorities() != nil {
		return r, true
	}
	for {
		h, err := p.AdditionalHeader()
		if err == dnsmessage.ErrSectionDone {
			break
		}
		if err != nil || p.SkipAdditional() != nil {
			return r, true
		}
		if h.Type == dnsmessage.TypeOPT {
			if r.edns { // RFC 6891 §6.1.1
				return r, true
			}
			r.edns = true
			r.localSize = min(max(int(h.Class), plainBytesMax), localPacketBytesMax)
			r.size = min(r.localSize, packetBytesMax)
			if version := byte(h.TTL >> 16); version != 0 {
				r.failure = badVersion
				return r, true
			}
		}
	}
	r.failure = dnsmessage.RCodeSuccess
	if r.question.Class != dnsmessage.ClassINET || r.question.Type == typeAXFR || r.question.Type == typeIXFR {
		r.failure = dnsmessage.RCodeRefused
	}
	return r, true
}

// respond returns the response to a request. size is its maximum size: streamBytesMax for TCP.
func (z *zone) respond(r request, size int) []byte {
	rest, inside := z.contains(r.question.Name)
	if r.failure == 0 && !inside {
		r.failure = dnsmessage.RCodeRefused
	}
	if r.failure != 0 {
		return r.reject(r.failure)
	}
	limited := *z
	limited.room = size - headBytes - int(r.question.Name.Length) - 1
	if r.edns {
		limited.room -= optionBytes
	}
	a := limited.answer(r.question, rest)
	if limited.isDoubtful(r.question, rest, a) {
		return r.reject(dnsmessage.RCodeServerFailure)
	}
	var authorities []dnsmessage.Resource
	if len(a.records) == 0 && !a.partial {
		soa := z.soa()
		soa.Header.TTL = min(soa.Header.TTL, negativeSeconds)
		authorities = append(authorities, soa)
	}
	code := dnsmessage.RCodeSuccess
	if !a.exists {
		code = dnsmessage.RCodeNameError
	}
	w := r.newWriter(size, code, true)
	_ = w.builder.StartAnswers() // the sections are in order
	complete := w.addAll(a.records)
	w.truncated = a.partial || !complete
	if w.truncated && size == streamBytesMax { // resolvers reject a truncated response over TCP
		w.truncated = false
		if z.onPartial != nil {
			z.onPartial()
		}
	}
	if complete {
		// A failed add ends the message. No answer has both authorities and related records, so
		// nothing follows an SOA record that does not fit.
		_ = w.builder.StartAuthorities()
		w.addAll(authorities)
		_ = w.builder.StartAdditionals()
		w.addAll(a.related)
	}
	return w.finish()
}

// reject returns a response without records.
func (r request) reject(code dnsmessage.RCode) []byte {
	w := r.newWriter(plainBytesMax, code, false)
	return w.finish()
}

// truncate returns a response that makes the client ask again over TCP.
func (r request) truncate() []byte {
	w := r.newWriter(plainBytesMax, dnsmessage.RCodeSuccess, true)
	w.truncated = true
	return w.finish()
}

// writer builds a response of limited size.
type writer struct {
	request   request
	builder   dnsmessage.Builder
	code      dnsmessage.RCode
	size      int
	truncated bool
}

// newWriter starts a response, which repeats the question byte for byte.
func (r request) newWriter(size int, code dnsmessage.RCode, authoritative bool) *writer {
	w := &writer{request: r, code: code, size: size}
	if r.edns {
		w.size -= optionBytes
	}
	w.builder = dnsmessage.NewBuilder(make([]byte, 0, plainBytesMax), dnsmessage.Header{
		ID: r.header.ID, Response: true, OpCode: r.header.OpCode, Authoritative: authoritative,
		RecursionDesired: r.header.RecursionDesired, RCode: code & 0xf,
	})
	w.builder.EnableCompression()
	if r.question.Name.Length > 0 {
		_ = w.builder.StartQuestions()
		_ = w.builder.Question(r.question)
	}
	return w
}

// addAll adds records until one does not fit.
func (w *writer) addAll(records []dnsmessage.Resource) bool {
	for _, r := range records {
		added := w.add(r)
		if !added {
			return false
		}
	}
	return true
}

// add adds a record if it fits. After it has returned false, only finish may be called, because the
// builder still has the names of the missing record.
func (w *writer) add(r dnsmessage.Resource) bool {
	before := w.builder
	var err error
	switch body := r.Body.(type) {
	case *dnsmessage.AResource:
		err = w.builder.AResource(r.Header, *body)
	case *dnsmessage.AAAAResource:
		err = w.builder.AAAAResource(r.Header, *body)
	case *dnsmessage.SRVResource:
		err = w.builder.SRVResource(r.Header, *body)
	case *dnsmessage.TXTResource:
		err = w.builder.TXTResource(r.Header, *body)
	case *dnsmessage.NSResource:
		err = w.builder.NSResource(r.Header, *body)
	case *dnsmessage.SOAResource:
		err = w.builder.SOAResource(r.Header, *body)
	}
	written := w.builder
	if b, _ := written.Finish(); err != nil || len(b) > w.size {
		w.builder = before
		return false
	}
	return true
}

// finish returns the message, or nil if it cannot be built.
func (w *writer) finish() []byte {
	if w.request.edns {
		var h dnsmessage.ResourceHeader
		_ = h.SetEDNS0(packetBytesMax, w.code, false) // never fails
		_ = w.builder.StartAdditionals()              // fails if they have started
		_ = w.builder.OPTResource(h, dnsmessage.OPTResource{})
	}
	b, err := w.builder.Finish()
	if err != nil {
		return nil
	}
	if w.truncated {
		b[2] |= 1 << 1 // TC
	}
	return b
}
