package eventbus

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
	"serf/swim/msgpack"
)

func TestUserCodec(t *testing.T) {
	testutil.CodecTest[UserMessage]{
		Draw: func(t *rapid.T) UserMessage {
			return UserMessage{
				LTime: rapid.Uint64().Draw(t, "ltime"), Name: testutil.DrawName(t, "name"),
				Payload: testutil.DrawBytes(t, "payload"), Coalesce: rapid.Bool().Draw(t, "coalesce"),
			}
		},
		Append: AppendUser, Decode: DecodeUser,
		Short: msgpack.ErrShort,
		Sizes: map[int]UserMessage{28: {}, 36: {LTime: 1, Name: []byte("deploy"), Payload: []byte("v1")}},
	}.Run(t)
}

func TestQueryCodec(t *testing.T) {
	testutil.CodecTest[QueryMessage]{
		Draw: func(t *rapid.T) QueryMessage {
			m := QueryMessage{
				LTime: rapid.Uint64().Draw(t, "ltime"), ID: rapid.Uint32().Draw(t, "id"), Addr: testutil.DrawBytes(t, "addr"),
				Port: rapid.Uint16().Draw(t, "port"), SourceNode: testutil.DrawName(t, "source node"), Flags: rapid.Uint32().Draw(t, "flags"),
				RelayFactor: rapid.Uint8().Draw(t, "relay factor"), Timeout: time.Duration(rapid.Int64().Draw(t, "timeout")),
				Name: testutil.DrawName(t, "name"), Payload: testutil.DrawBytes(t, "payload"),
			}
			if n := rapid.IntRange(-1, 40).Draw(t, "filters"); n >= 0 {
				m.Filters = make([][]byte, n)
				for i := range m.Filters {
					if rapid.Bool().Draw(t, "filter is not nil") {
						m.Filters[i] = testutil.DrawName(t, "filter")
					}
				}
			}
			return m
		},
		Append: AppendQuery, Decode: DecodeQuery,
		Short: msgpack.ErrShort,
		Sizes: map[int]QueryMessage{90: {}, 97: {Addr: []byte{127, 0, 0, 1}, Filters: [][]byte{{}}, Port: 300}},
	}.Run(t)
}

// A nil filter has one byte on the wire and 24 bytes in memory.
func TestManyFiltersAreRejected(t *testing.T) {
	b := append([]byte{byte(TypeQuery), 0x81}, "\xa7Filters"...)
	b = append(msgpack.AppendArray(b, listMax+1), bytes.Repeat([]byte{0xc0}, listMax+1)...)
	if _, err := DecodeQuery(b); !errors.Is(err, ErrElements) {
		t.Errorf("got %v, want %v", err, ErrElements)
	}
}

func TestResponseCodec(t *testing.T) {
	testutil.CodecTest[ResponseMessage]{
		Draw: func(t *rapid.T) ResponseMessage {
			return ResponseMessage{
				LTime: rapid.Uint64().Draw(t, "ltime"), ID: rapid.Uint32().Draw(t, "id"), From: testutil.DrawName(t, "from"),
				Flags: rapid.Uint32().Draw(t, "flags"), Payload: testutil.DrawBytes(t, "payload"),
			}
		},
		Append: AppendResponse, Decode: DecodeResponse,
		Short: msgpack.ErrShort,
		Sizes: map[int]ResponseMessage{35: {}, 41: {From: []byte("node-b"), Flags: FlagAck}},
	}.Run(t)
}

func TestRelayCodec(t *testing.T) {
	testutil.CodecTest[relayMessage]{
		Draw: func(t *rapid.T) relayMessage {
			return relayMessage{
				IP: testutil.DrawBytes(t, "ip"), Port: rapid.Int64().Draw(t, "port"), Zone: testutil.DrawName(t, "zone"), Node: testutil.DrawName(t, "node"),
				Inner: testutil.DrawName(t, "inner"),
			}
		},
		Append: appendRelay, Decode: decodeRelay,
		Tail:  func(m *relayMessage) int { return len(m.Inner) },
		Short: msgpack.ErrShort,
		Sizes: map[int]relayMessage{
			38: {},
			51: {IP: []byte{127, 0, 0, 1}, Port: 7946, Node: []byte("node-a"), Inner: []byte{5}},
		},
	}.Run(t)
}

func TestKeyRequestCodec(t *testing.T) {
	testutil.CodecTest[KeyRequest]{
		Draw: func(t *rapid.T) KeyRequest {
			return KeyRequest{Key: testutil.DrawBytes(t, "key"), Plan: rapid.SampledFrom([]string{"", QueryUseKey}).Draw(t, "plan")}
		},
		Append: AppendKeyRequest, Decode: DecodeKeyRequest,
		Short: msgpack.ErrShort,
		Sizes: map[int]KeyRequest{7: {}, 41: {Key: make([]byte, 32)}},
	}.Run(t)
}

// HashiCorp Serf accepts any type byte.
func TestKeyRequestTypeByteIsIgnored(t *testing.T) {
	b := AppendKeyRequest(nil, &KeyRequest{Key: []byte("key")})
	b[0] = 99
	if m, err := DecodeKeyRequest(b); err != nil || string(m.Key) != "key" {
		t.Errorf("got %q, %v, want key", m.Key, err)
	}
}

// HashiCorp Serf skips additional elements of the array form, whatever they are.
func TestAdditionalArrayElementsAreNotExtensions(t *testing.T) {
	request, err := DecodeKeyRequest([]byte("\x07\x92\xa3key\xa4none"))
	if err != nil || string(request.Key) != "key" || request.Plan != "" {
		t.Errorf("got %+v and %v, want only the key", request, err)
	}
	response, err := DecodeKeyResponse([]byte("\x08\x96\xc3\xa0\xc0\xa1k\xc3\x07"))
	if err != nil || response.PrimaryKey != "k" || response.NotStored {
		t.Errorf("got %+v and %v, want only the result and the primary key", response, err)
	}
}

func TestKeyResponseCodec(t *testing.T) {
	testutil.CodecTest[KeyResponse]{
		Draw: func(t *rapid.T) KeyResponse {
			m := KeyResponse{
				Result: rapid.Bool().Draw(t, "result"), Message: string(testutil.DrawName(t, "message")), PrimaryKey: string(testutil.DrawName(t, "primary key")),
			}
			if rapid.Bool().Draw(t, "extended") {
				names := rapid.SliceOfN(rapid.String(), 1, 20)
				m.NotStored, m.Rival, m.Absent = true, rapid.String().Draw(t, "rival"), rapid.IntRange(0, 1<<20).Draw(t, "absent")
				m.Failed, m.Left = names.Draw(t, "failed"), names.Draw(t, "left")
			}
			if n := rapid.IntRange(-1, 20).Draw(t, "keys"); n >= 0 {
				m.Keys = make([]string, n)
				for i := range m.Keys {
					m.Keys[i] = string(testutil.DrawName(t, "key"))
				}
			}
			return m
		},
		Append: AppendKeyResponse, Decode: DecodeKeyResponse,
		Short: msgpack.ErrShort,
		Sizes: map[int]KeyResponse{37: {}, 38: {Message: "x"}},
	}.Run(t)
}

func TestVoteCodec(t *testing.T) {
	testutil.CodecTest[Member]{
		Draw: func(t *rapid.T) Member {
			m := Member{
				Name: string(testutil.DrawName(t, "name")), Addr: testutil.DrawAddr(t, "addr"),
				Status: Status(rapid.IntRange(0, 4).Draw(t, "status")),
			}
			for i := range m.Versions {
				m.Versions[i] = rapid.Uint8().Draw(t, "version")
			}
			if n := rapid.IntRange(-1, 5).Draw(t, "tags"); n >= 0 {
				m.Tags = make(map[string]string)
				for range n {
					m.Tags[string(testutil.DrawName(t, "tag"))] = string(testutil.DrawName(t, "value"))
				}
			}
			return m
		},
		Append: AppendVote,
		Decode: func(b []byte) (Member, error) {
			m, err := DecodeVote(b)
			if m == nil {
				return Member{}, err
			}
			return *m, err
		},
		Short: msgpack.ErrShort,
		Sizes: map[int]Member{112: {}},
	}.Run(t)
}

func TestInvalidFieldsOfAVoteAreReplaced(t *testing.T) {
	b := append([]byte{byte(TypeVote), 0x82}, "\xa4Addr\xa3abc\xa6Status\xd1\x7f\xff"...)
	if m, err := DecodeVote(b); err != nil || m.Addr.IsValid() || m.Status != StatusNone {
		t.Errorf("got %+v, %v, want neither address nor status", m, err)
	}
}

type keyListVector struct {
	Name        string
	Count       int
	ID          uint32
	KeyLen      int `json:"key_len"`
	Limit       int
	LTime       uint64
	NodeNameLen int `json:"node_name_len"`
	Decoded     json.RawMessage
}

func TestKeyListTruncationVectors(t *testing.T) {
	var vs []keyListVector
	testutil.ReadVectors(t, "key_list_truncation.json", &vs)
	for _, v := range vs {
		keys := make([]string, v.Count)
		for i := range keys {
			key := make([]byte, v.KeyLen)
			key[0] = byte(i)
			keys[i] = base64.StdEncoding.EncodeToString(key)
		}
		head := ResponseMessage{LTime: v.LTime, ID: v.ID, From: []byte(strings.Repeat("n", v.NodeNameLen))}
		payload := KeyResponse{Keys: keys}.TruncatedList(head, v.Limit)
		if string(v.Decoded) == `"no-response"` {
			if payload != nil {
				t.Errorf("%s: got %x, want no keys at all", v.Name, payload)
			}
			continue
		}
		var want struct {
			EncodedLen int `json:"encoded_len"`
			Keys       int
			Message    string
		}
		if err := json.Unmarshal(v.Decoded, &want); err != nil {
			t.Fatal(err)
		}
		m, err := DecodeKeyResponse(payload)
		size := responseSize(head, payload)
		if err != nil || len(m.Keys) != want.Keys || m.Message != want.Message || size != want.EncodedLen || !m.Result {
			t.Errorf("%s: got %d bytes, %d keys, %q, %v; want %+v", v.Name, size, len(m.Keys), m.Message, err, want)
		}
	}
}

func TestRelayDestinationNeedsAValidAddress(t *testing.T) {
	v6 := netip.MustParseAddr("fe80::1").AsSlice()
	for want, m := range map[string]relayMessage{
		"[fe80::1%eth0]:1": {IP: v6, Port: 1, Zone: []byte("eth0")}, "10.0.0.0:1": {IP: addrOf(0).Addr().AsSlice(), Port: 1, Zone: []byte("eth0")},
		"invalid AddrPort": {IP: v6, Port: 1 << 16},
	} {
		decoded, _ := decodeRelay(appendRelay(nil, &m))
		testutil.Want(t, "destination", decoded.Dest().String(), want)
	}
	r, _ := newQueries(t).HandleRelay(AppendRelayTo(nil, netip.AddrPortFrom(addrOf(0).Addr(), 1), "n00000", AppendResponse(nil, new(ResponseMessage))))
	testutil.Want(t, "local name at another port is the local member", r.Self, false)
}

func TestTruncatedMessagesAreErrors(t *testing.T) {
	direct, _ := newQueries(t).AppendDirectTo(nil, 1, []byte("payload"))
	_, _, err := DecodeDirect(direct[:len(direct)-1])
	testutil.Want(t, "direct message", errors.As(err, new(*DecodeError)), true)
	u := newUser(t)
	reply := appendFetch(nil, &fetchMessage{events: [][]byte{AppendUser(nil, userAt(1, "a"))}})
	f, err := u.MergeFetched(reply[:len(reply)-1], Transit{})
	testutil.Want(t, "fetched events: Events", len(f.Events), 0)
	testutil.Want(t, "fetched events: is a DecodeError", errors.As(err, new(*DecodeError)), true)
}

func TestNegativeNumbersAreNoStatusAndNoPort(t *testing.T) {
	m, _ := DecodeVote([]byte("\x06\x82\xa6Status\x01\xa6Status\xff"))
	testutil.Want(t, "status", m.Status, StatusNone)
	relay, _ := decodeRelay(appendRelay(nil, &relayMessage{IP: addrOf(1).Addr().AsSlice(), Port: -1}))
	testutil.Want(t, "destination", relay.Dest(), netip.AddrPort{})
}

func TestMessagesOfAnotherKindAreErrors(t *testing.T) {
	_, _, err := DecodeDirect(AppendQuery(nil, new(received())))
	wantError(t, "query as a direct message", err, ErrNotApplication)
	_, err = DecodeVote([]byte{byte(TypeUser), 0xc0})
	testutil.Want(t, "event as a vote", errors.As(err, new(*DecodeError)), true)
}
