package eventbus

import (
	"fmt"

	"serf/swim/msgpack"
)

// KeyRequest is the payload of the queries that change or list encryption keys. Key is empty in a
// QueryListKeys.
type KeyRequest struct {
	Key []byte
}

var keyRequestFields = []string{"Key"}

// AppendKeyRequest appends m with its type byte:
//
//	07  map of 1  "Key" bytes
func AppendKeyRequest(dst []byte, m *KeyRequest) []byte {
	dst = append(dst, byte(TypeKeyRequest))
	dst = append(dst, "\x81\xa3Key"...)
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
		m.Key = d.Bytes()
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
	// NotStored reports that a restart would undo a change of the member's keys. HashiCorp Serf and
	// earlier releases neither send nor read it.
	NotStored bool
}

var keyResponseFields = []string{"Result", "Message", "Keys", "PrimaryKey", "NotStored"}

// AppendKeyResponse appends m with its type byte:
//
//	08  map of 4  "Keys" list of str  "Message" str  "PrimaryKey" str  "Result" bool
//
// A fifth field, "NotStored" true, is present only if it is set.
func AppendKeyResponse(dst []byte, m *KeyResponse) []byte {
	if dst = append(dst, byte(TypeKeyResponse)); m.NotStored {
		dst = msgpack.AppendBool(append(dst, "\x85\xa9NotStored"...), true)
	} else {
		dst = append(dst, 0x84)
	}
	dst = append(dst, "\xa4Keys"...)
	if m.Keys == nil {
		dst = msgpack.AppendNil(dst)
	} else {
		dst = msgpack.AppendArray(dst, len(m.Keys))
		for _, key := range m.Keys {
			dst = msgpack.AppendRawString(dst, key)
		}
	}
	dst = append(dst, "\xa7Message"...)
	dst = msgpack.AppendRawString(dst, m.Message)
	dst = append(dst, "\xaaPrimaryKey"...)
	dst = msgpack.AppendRawString(dst, m.PrimaryKey)
	dst = append(dst, "\xa6Result"...)
	return msgpack.AppendBool(dst, m.Result)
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
		}
	}
	return m, d.Err()
}

// keyBytesMin is the encoded length of the shortest key in a KeyResponse: 16 bytes are 24
// characters of base64, with a header of one byte.
const keyBytesMin = 25

// TruncateKeyList returns the payload of the response to a QueryListKeys. keys are encoded in
// base64, the primary key first. If the response with the fields of head and all keys exceeds limit
// bytes, the payload has only the first keys that fit, and a message that reports this.
// TruncateKeyList returns nil if not even one key fits.
func TruncateKeyList(head ResponseMessage, keys []string, limit int) (payload []byte) {
	return KeyResponse{Keys: keys}.TruncatedList(head, limit)
}

// TruncatedList is like TruncateKeyList for m.Keys, and includes m.NotStored.
func (m KeyResponse) TruncatedList(head ResponseMessage, limit int) (payload []byte) {
	keys := m.Keys
	if m.Result = true; len(keys) > 0 {
		m.PrimaryKey = keys[0]
	}
	if payload = AppendKeyResponse(nil, &m); responseSize(head, payload) <= limit {
		return payload
	}
	for n := min(limit/keyBytesMin, len(keys)); n > 0; n-- {
		m.Keys = keys[:n]
		m.Message = fmt.Sprintf("truncated key list response, showing first %d of %d keys", n, len(keys))
		if payload = AppendKeyResponse(payload[:0], &m); responseSize(head, payload) <= limit {
			return payload
		}
	}
	return nil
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
	// Serf and earlier releases do not report this.
	NotStored []string
}
