package eventbus

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestAbsentMembersNeverTakeTheRoomOfAKey(t *testing.T) {
	name := rapid.Map(rapid.IntRange(1, 255), func(n int) string { return strings.Repeat("n", n) })
	names := rapid.SliceOfN(name, 0, 40)
	rapid.Check(t, func(t *rapid.T) {
		const limit = 1024
		head := ResponseMessage{LTime: 1 << 40, ID: 1 << 30, From: []byte(name.Draw(t, "from"))}
		plain := KeyResponse{Keys: slices.Repeat([]string{strings.Repeat("k", 44)}, rapid.IntRange(1, 40).Draw(t, "keys"))}
		m := plain
		m.Failed, m.Left = names.Draw(t, "failed"), names.Draw(t, "left")
		m.Absent = len(m.Failed) + len(m.Left)
		payload := m.TruncatedList(head, limit)
		got, err := DecodeKeyResponse(payload)
		if size := responseSize(head, payload); err != nil || size > limit {
			t.Fatalf("got %d bytes and the error %v", size, err)
		}
		if len(got.Left) > 0 && len(got.Failed) < len(m.Failed) {
			t.Errorf("%d members that have left take the room of failed ones", len(got.Left))
		}
		if len(m.Keys) == 1 && (got.Absent != m.Absent || (len(got.Failed) == 0 && len(m.Failed) > 0)) {
			t.Errorf("a short response counts %d of %d members, and names %d", got.Absent, m.Absent, len(got.Failed))
		}
		got.Absent, got.Failed, got.Left = 0, nil, nil
		if !bytes.Equal(AppendKeyResponse(nil, &got), plain.TruncatedList(head, limit)) {
			t.Errorf("the list has changed to %d keys and the message %q", len(got.Keys), got.Message)
		}
	})
}

func TestNumberOfAbsentMembersIsOmittedIfItDoesNotFit(t *testing.T) {
	plain := AppendKeyResponse(nil, &KeyResponse{Result: true})
	got := KeyResponse{Result: true, Absent: 1, Failed: []string{"a"}}.TruncatedNames(ResponseMessage{}, responseSize(ResponseMessage{}, plain))
	testutil.Want(t, "payload", string(got), string(plain))
}
