package diag

import (
	"crypto/rand"
	"net/netip"
	"time"

	"serf/swim"
	"serf/swim/msgpack"
)

// Request is an additional field of a ping over a stream. It asks for a Report in the payload of
// the ack. Agents that do not know the field send a plain ack.
type Request uint8

// Requests.
const (
	NoRequest Request = iota
	WantReport
	WantCallback // a Report with a Callback
	WantPacket   // a Report, and a further ack in a packet from a new port
)

const requestField = "Report"

// CallbackTimeout limits the stream of a callback.
const CallbackTimeout = 2 * time.Second

// Report is what an agent tells the doctor of another member.
type Report struct {
	Settings
	Time time.Time
	From netip.Addr // source of the request
	// Failures is how often the requester has failed within FailuresAge, as seen by this agent.
	Failures int
	// Callback is the outcome of a ping over a new stream to the requester; for WantPacket it is
	// Sent or Local. It is empty unless the requester is a member at the address in its ping.
	Callback Outcome
}

// Ping returns the encoding of m with a request. If size is larger than that, the ping is padded to
// about this length with an unknown field, which all members ignore.
func Ping(m *swim.Ping, r Request, size int) []byte {
	b := swim.AppendPing(nil, m)
	if r != NoRequest {
		b[1]++ // number of fields; b[0] is the type, and a map of up to 15 has a header of one byte
		b = msgpack.AppendUint(msgpack.AppendRawString(b, requestField), uint64(r))
	}
	const overhead = 1 + len("Padding") + 3
	if n := size - len(b) - overhead; n > 0 {
		b[1]++
		b = msgpack.AppendRawBytes(msgpack.AppendRawString(b, "Padding"), Padding(n))
	}
	return b
}

// Padding returns n bytes that cannot be compressed.
func Padding(n int) []byte {
	b := make([]byte, max(n, 0))
	_, _ = rand.Read(b) // never fails
	return b
}

// DecodeRequest returns the request in a message, if that is a ping.
func DecodeRequest(message []byte) (r Request) {
	if len(message) == 0 || swim.MessageType(message[0]) != swim.TypePing {
		return NoRequest
	}
	f := msgpack.NewFields(message[1:])
	f.Begin([]string{"", requestField})
	for f.More() {
		if f.Field != 1 {
			return NoRequest
		}
		r = Request(f.Uint8())
	}
	return r
}

// reportFields are the fields of an encoded Report. Times are in nanoseconds.
//
// Ack takes the names of its numbers from the beginning of this list, by position, and writes From
// and Callback itself. A new number therefore goes before From, at the same position in both lists,
// and needs a case in decodeReport.
var reportFields = []string{
	"ProbeInterval", "ProbeTimeout", "RestartGrace", "ToleratedPause", "SuspicionMult", "PacketBytes", "Time", "Failures",
	"From", "Callback",
}

// Ack returns the reply to the ping with this sequence number.
func (r *Report) Ack(sequence uint32) []byte {
	b := msgpack.AppendMap(nil, len(reportFields))
	// These are in the order of reportFields.
	numbers := []int64{
		int64(r.ProbeInterval), int64(r.ProbeTimeout), int64(r.RestartGrace), int64(r.ToleratedPause),
		int64(r.SuspicionMult), int64(r.PacketBytes), r.Time.UnixNano(), int64(r.Failures),
	}
	for i, n := range numbers {
		b = msgpack.AppendInt(msgpack.AppendRawString(b, reportFields[i]), n)
	}
	b = msgpack.AppendRawBytes(msgpack.AppendRawString(b, "From"), r.From.AsSlice())
	b = msgpack.AppendRawString(msgpack.AppendRawString(b, "Callback"), string(r.Callback))
	return swim.AppendAck(nil, &swim.Ack{Sequence: sequence, Payload: b})
}

// decodeReport returns nil unless payload is a Report.
func decodeReport(payload []byte) *Report {
	r, f := new(Report), msgpack.NewFields(payload)
	f.Begin(reportFields)
	for f.More() {
		switch f.Name() {
		case "ProbeInterval":
			r.ProbeInterval = time.Duration(f.Int())
		case "ProbeTimeout":
			r.ProbeTimeout = time.Duration(f.Int())
		case "RestartGrace":
			r.RestartGrace = time.Duration(f.Int())
		case "ToleratedPause":
			r.ToleratedPause = time.Duration(f.Int())
		case "SuspicionMult":
			r.SuspicionMult = int(f.Uint16())
		case "PacketBytes":
			r.PacketBytes = int(f.Uint16())
		case "Time":
			r.Time = time.Unix(0, f.Int())
		case "Failures":
			r.Failures = int(f.Uint16())
		case "From":
			r.From, _ = netip.AddrFromSlice(f.Bytes())
		case "Callback":
			r.Callback = Outcome(f.Text())
		}
	}
	if f.Fault() != nil || r.ProbeInterval <= 0 {
		return nil
	}
	return r
}
