package eventbus

import (
	"fmt"
	"math"

	"serf/swim/msgpack"
)

// KeyRequest is the payload of the queries that change or list encryption keys. Key is empty in a
// QueryListKeys without a Plan.
type KeyRequest struct {
	Key []byte
	// Plan is set in a QueryListKeys that is the check before a change of Key. It is QueryUseKey,
	// QueryRemoveKey or KeyPlanNone. HashiCorp Serf neither sends nor reads it.
	Plan string
}

// KeyPlanNone is the KeyRequest.Plan that withdraws the sender's plan.
const KeyPlanNone = "none"

var keyRequestFields = []string{"Key", "", "Plan"}

// AppendKeyRequest appends m with its type byte:
//
//	07  map of 1  "Key" bytes
//
// A second field, "Plan" str, is present only if it is set.
func AppendKeyRequest(dst []byte, m *KeyRequest) []byte {
	dst = append(dst, byte(TypeKeyRequest))
	if m.Plan != "" {
		dst = msgpack.AppendRawString(append(dst, "\x82\xa4Plan"...), m.Plan)
	} else {
		dst = append(dst, 0x81)
	}
	dst = append(dst, "\xa3Key"...)
	return msgpack.AppendBytes(dst, m.Key)
}

// DecodeKeyRequest decodes b and ignores its type byte, as HashiCorp Serf does. Key is a part of b.
// Errors are of type *DecodeError.
func DecodeKeyRequest(b []byte) (KeyRequest, error) {
	var m KeyRequest
	kind := TypeKeyRequest
	if len(b) > 0 {
		kind = MessageType(b[0])
	}
	d := open(b, kind, keyRequestFields)
	d.Kind = TypeKeyRequest
	for d.More() {
		if d.Name() == "Plan" {
			m.Plan = d.Text()
		} else {
			m.Key = d.Bytes()
		}
	}
	return m, d.Err()
}

// KeyResponse is the payload of the response to a KeyRequest.
type KeyResponse struct {
	Result  bool
	Message string
	// Keys are encoded in base64, and the first one is the primary key. Keys is nil except in the
	// response to a QueryListKeys.
	Keys       []string
	PrimaryKey string

	// HashiCorp Serf neither sends nor reads the following fields.

	// NotStored reports that a restart would undo a change of the member's keys.
	NotStored bool
	// Rival is a member whose plan is the opposite of KeyRequest.Plan.
	Rival string
	// Proof shows that the sender expects a new key. Only a holder of that key can verify it.
	Proof string
	// Absent is the number of members that the sender knows as failed or left. Failed and Left name
	// some of them.
	Absent       int
	Failed, Left []string
}

var keyResponseFields = []string{
	"Result", "Message", "Keys", "PrimaryKey", "", "NotStored", "Rival", "Absent", "Failed", "Left", "Proof",
}

// AppendKeyResponse appends m with its type byte:
//
//	08  map of 4  "Keys" list of str  "Message" str  "PrimaryKey" str  "Result" bool
//
// These fields are present only if they are set:
//
//	"NotStored" true  "Rival" str  "Proof" str  "Absent" uint  "Failed" list of str  "Left" list of str
func AppendKeyResponse(dst []byte, m *KeyResponse) []byte {
	dst = append(dst, byte(TypeKeyResponse), 0x84)
	header := len(dst) - 1
	field := func(name string) []byte {
		dst[header]++
		return msgpack.AppendRawString(dst, name)
	}
	if m.NotStored {
		dst = msgpack.AppendBool(field("NotStored"), true)
	}
	if m.Rival != "" {
		dst = msgpack.AppendRawString(field("Rival"), m.Rival)
	}
	if m.Proof != "" {
		dst = msgpack.AppendRawString(field("Proof"), m.Proof)
	}
	if m.Absent > 0 {
		dst = msgpack.AppendUint(field("Absent"), uint64(m.Absent))
	}
	if len(m.Failed) > 0 {
		dst = appendTexts(field("Failed"), m.Failed)
	}
	if len(m.Left) > 0 {
		dst = appendTexts(field("Left"), m.Left)
	}
	dst = append(dst, "\xa4Keys"...)
	if m.Keys == nil {
		dst = msgpack.AppendNil(dst)
	} else {
		dst = appendTexts(dst, m.Keys)
	}
	dst = append(dst, "\xa7Message"...)
	dst = msgpack.AppendRawString(dst, m.Message)
	dst = append(dst, "\xaaPrimaryKey"...)
	dst = msgpack.AppendRawString(dst, m.PrimaryKey)
	dst = append(dst, "\xa6Result"...)
	return msgpack.AppendBool(dst, m.Result)
}

func appendTexts(dst []byte, texts []string) []byte {
	dst = msgpack.AppendArray(dst, len(texts))
	for _, text := range texts {
		dst = msgpack.AppendRawString(dst, text)
	}
	return dst
}

// DecodeKeyResponse decodes b, which begins with the type byte. Errors are of type *DecodeError.
func DecodeKeyResponse(b []byte) (KeyResponse, error) {
	var m KeyResponse
	d := open(b, TypeKeyResponse, keyResponseFields)
	for d.More() {
		switch d.Name() {
		case "Result":
			m.Result = d.Bool()
		case "Message":
			m.Message = d.Text()
		case "Keys":
			m.Keys = msgpack.ListOf(&d.Fields, d.list(), d.Text)
		case "PrimaryKey":
			m.PrimaryKey = d.Text()
		case "NotStored":
			m.NotStored = d.Bool()
		case "Rival":
			m.Rival = d.Text()
		case "Proof":
			m.Proof = d.Text()
		case "Absent":
			m.Absent = int(d.Uint(math.MaxInt32))
		case "Failed":
			m.Failed = msgpack.ListOf(&d.Fields, d.list(), d.Text)
		case "Left":
			m.Left = msgpack.ListOf(&d.Fields, d.list(), d.Text)
		}
	}
	return m, d.Err()
}

// keyBytesMin is the encoded length of the shortest key in a KeyResponse: 16 bytes are 24
// characters of base64, with a header of one byte.
const keyBytesMin = 25

// TruncatedList returns the payload of the response to a QueryListKeys. If the response with the
// fields of head and all keys exceeds limit bytes, the payload has only the first keys that fit, and
// a message that reports this. Absent members never take the room of a key. TruncatedList returns
// nil if not even one key fits.
func (m KeyResponse) TruncatedList(head ResponseMessage, limit int) (payload []byte) {
	keys := m.Keys
	m.Result = true
	if len(keys) > 0 {
		m.PrimaryKey = keys[0]
	}
	payload = m.TruncatedNames(head, limit)
	if responseSize(head, payload) <= limit {
		return payload
	}
	m.Absent, m.Failed, m.Left = 0, nil, nil
	for n := min(limit/keyBytesMin, len(keys)); n > 0; n-- {
		m.Keys = keys[:n]
		m.Message = fmt.Sprintf("truncated key list response, showing first %d of %d keys", n, len(keys))
		payload = AppendKeyResponse(payload[:0], &m)
		if responseSize(head, payload) <= limit {
			return payload
		}
	}
	return nil
}

// TruncatedNames returns m as a payload, with as many absent members as fit into a response of
// limit bytes with the fields of head. Failed members have priority. Other fields stay complete.
//
// In a cluster with hundreds of departed members, the whole response would otherwise be too large.
// Failed members matter more, because they may return with an old key.
func (m KeyResponse) TruncatedNames(head ResponseMessage, limit int) (payload []byte) {
	payload = AppendKeyResponse(nil, &m)
	for _, names := range []*[]string{&m.Left, &m.Failed} {
		for excess := responseSize(head, payload) - limit; excess > 0 && len(*names) > 0; {
			last := len(*names) - 1
			excess -= 1 + len((*names)[last]) // its header has at least one byte
			*names = (*names)[:last]
		}
		payload = AppendKeyResponse(payload[:0], &m)
	}
	if responseSize(head, payload) > limit {
		m.Absent = 0
		payload = AppendKeyResponse(payload[:0], &m)
	}
	return payload
}

func responseSize(head ResponseMessage, payload []byte) int {
	head.Payload = payload
	return len(AppendResponse(nil, &head))
}

// KeyResult contains the responses to a key operation.
type KeyResult struct {
	// Messages contains the messages of members by their names, mostly errors.
	Messages map[string]string
	// Keys is the number of members that have each key, in base64. PrimaryKeys is the number of
	// members whose primary key it is. Only ListKeys sets them. Other operations count responses
	// under the empty key.
	Keys, PrimaryKeys map[string]int
	// NumNodes is the number of members, NumResp that of responses, and NumErr that of errors among
	// these.
	NumNodes, NumResp, NumErr int
	// NotStored are the sorted names of members whose changed keys a restart would undo. HashiCorp
	// Serf does not report this.
	NotStored []string
	// Failed and Left are the sorted names of members that were not asked, because they have failed
	// or left. They include those that only other members know, unless these run HashiCorp Serf.
	// At least Unnamed more did not fit into the responses.
	Failed, Left []string
	Unnamed      int
}
