package wire

import (
	"bytes"
	"testing"

	"serf/sim/testutil"
)

// During an upgrade, members compute the same bytes to verify a signature. Stored records need them too.
func TestSignedBytesDoNotChange(t *testing.T) {
	const fields = "\x00\x00\x00\x02id\x00\x00\x00\x02sh\x00\x00\x00\x04hash\x00\x00\x00\x03key\x00\x00\x00\x04role\x00\x00\x00\x03web"
	m := Manifest{ID: []byte("id"), Name: "sh", PayloadHash: []byte("hash"), Key: []byte("key"), Tags: map[string]string{"role": "web"}}
	testutil.Want(t, "first version", string(m.Message()), "\x00\x00\x00\x13serf run manifest 1"+fields)
	m.Drain = 5
	testutil.Want(t, "drain", string(m.Message()), "\x00\x00\x00\x13serf run manifest 2\x00\x00\x00\x015\x00\x00\x00\x05false"+fields)
	m.Drain, m.Stop = 0, true
	testutil.Want(t, "stop", string(m.Message()), "\x00\x00\x00\x13serf run manifest 2\x00\x00\x00\x010\x00\x00\x00\x04true"+fields)
}

func TestFieldsOfManifestAreNotAmbiguous(t *testing.T) {
	length := func(s string) string { return string(appendFields(nil, s)) }
	seen := make(map[string]Manifest)
	for _, m := range []Manifest{
		{Name: "ab"}, {Name: "b", ID: []byte("a")}, {Name: "a", PayloadHash: []byte("b")}, {Name: "ab", Key: []byte{0}},
		{Tags: map[string]string{"a": "bc"}}, {Tags: map[string]string{"ab": "c"}}, {Tags: map[string]string{"a=b": "c"}},
		{Tags: map[string]string{"a": "b=c"}}, {Tags: map[string]string{"a": "b", "c": "d"}}, {Tags: map[string]string{"a": "d", "c": "b"}},
		{Tags: map[string]string{"a": "b" + length("c") + length("d")}}, {Tags: map[string]string{"": ""}}, {},
	} {
		if other, same := seen[string(m.Message())]; same {
			t.Errorf("%+v and %+v have the same message", m, other)
		}
		seen[string(m.Message())] = m
	}
	if bytes.Equal(StartMessage(Digest{}, "n1", []byte("0x")), StartMessage(Digest{}, "n10", []byte("x"))) {
		t.Error("the start for n1 is also one for n10")
	}
}
