package rpc

import (
	"bytes"
	"io"
	"reflect"
	"testing"

	"serf/sim/testutil"
)

// PHP has one type for lists and maps, and encodes an empty one as an array.
var emptyArrays = []string{"\x90", "\xdc\x00\x00", "\xdd\x00\x00\x00\x00"}

// repliesTo returns all bytes that the server sends for one request and a following one.
func repliesTo(t *testing.T, command, body string) (replies []byte) {
	bubble(t, ServerConfig{}, &fakeBackend{members: manyMembers(2)}, func(t *testing.T, ln *pipeListener) {
		nc := ln.Dial("127.0.0.1:1000")
		defer nc.Close()
		requests := bytes.Join([][]byte{
			handshake(1), requestOf(command, 2, []byte(body)), requestOf("leave", 3, nil),
		}, nil)
		go func() { _, _ = nc.Write(requests) }()
		replies, _ = io.ReadAll(nc)
	})
	return replies
}

// Debian's serf also treats the two alike, in each of its commands.
func TestEmptyArrayIsAnEmptyBody(t *testing.T) {
	for name, cmd := range commands {
		if cmd.isConfigured != nil || name == "leave" {
			continue // these requests end the connection before their body is read
		}
		want := repliesTo(t, name, emptyMap)
		if !bytes.HasSuffix(want, appendReplyHeader(nil, replyHeader{Seq: 3})) {
			t.Errorf("%s with an empty map: got %q, want a reply to the next request", name, want)
		}
		for _, body := range emptyArrays {
			if got := repliesTo(t, name, body); !bytes.Equal(got, want) {
				t.Errorf("%s with %x: got %q, want %q", name, body, got, want)
			}
		}
	}
}

func TestEmptyArrayIsAnEmptyMapOfTags(t *testing.T) {
	for _, empty := range append([]string{"\xc0"}, emptyArrays...) {
		for _, tt := range []struct {
			message, encoded string
			want             any
		}{
			{"filter", "\x82\xa4Tags" + empty + "\xa4Name\xa1n", filterRequest{Name: "n"}},
			{"filter", "\x92" + empty + "\xa1s", filterRequest{Status: "s"}},
			{"tags", "\x82\xa4Tags" + empty + "\xaaDeleteTags\x91\xa1x", tagsRequest{DeleteTags: []string{"x"}}},
			{"query", "\x82\xaaFilterTags" + empty + "\xa4Name\xa1n", queryRequest{Name: "n"}},
		} {
			got, err := messages()[tt.message].decode([]byte(tt.encoded))
			if err != nil || !reflect.DeepEqual(got, tt.want) {
				t.Errorf("%q: got %#v and %v, want %#v", tt.encoded, got, err, tt.want)
			}
		}
	}
}

// If the list counted as no filter, the query would run on all members.
func TestListOfTagsIsRejected(t *testing.T) {
	_, err := decodeAsRequest[queryRequest]([]byte("\x81\xaaFilterTags\x92\xa4role\xa3web"))
	testutil.Want(t, "the request fails", err != nil, true)
}
