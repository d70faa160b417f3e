package membership

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim/msgpack"
)

type tagsVector struct {
	Name, Kind, Hex string
	Protocol        uint8
	Tags, Decoded   map[string]string
	ByteExact       bool `json:"byte_exact"`
	Fits            bool
}

// malformedTags are the vectors whose metadata HashiCorp Serf logs as malformed.
var malformedTags = map[string]bool{"dec_magic_only": true, "dec_trunc": true, "dec_int_value": true, "dec_not_map": true}

// differentArray is a vector with an array instead of a map. HashiCorp Serf accepts it, and this
// package rejects it.
const differentArray = "dec_array"

func TestTagVectors(t *testing.T) {
	var vs []tagsVector
	testutil.ReadVectors(t, "tags.json", &vs)
	for _, v := range vs {
		t.Run(v.Name, func(t *testing.T) {
			meta := membertest.Unhex(t, v.Hex)
			if v.Kind == "encode" {
				got := AppendTags(nil, v.Protocol, v.Tags)
				if v.ByteExact && !bytes.Equal(got, meta) {
					t.Errorf("AppendTags = %x, want %x", got, meta)
				}
				if len(got) != len(meta) || len(got) <= TagsBytesMax != v.Fits {
					t.Errorf("%d bytes, fits %v; want %d, %v", len(got), len(got) <= TagsBytesMax, len(meta), v.Fits)
				}
			}
			if v.Name == differentArray {
				v.Decoded = nil
			}
			tags, err := DecodeTags(meta)
			if !maps.Equal(tags, v.Decoded) {
				t.Errorf("DecodeTags = %v, want %v", tags, v.Decoded)
			}
			if failed := err != nil; failed != (malformedTags[v.Name] || v.Name == differentArray) {
				t.Errorf("DecodeTags: error %v", err)
			}
		})
	}
}

func TestEqualTagsGiveEqualBytes(t *testing.T) {
	tags := map[string]string{"dc": "east", "role": "web", "a": "1", "b": "2", "c": "3"}
	want := AppendTags(nil, 5, tags)
	for range 20 {
		if got := AppendTags(nil, 5, maps.Clone(tags)); !bytes.Equal(got, want) {
			t.Fatalf("AppendTags = %x, then %x", want, got)
		}
	}
}

func TestHugeTagMapIsRejected(t *testing.T) {
	tags, err := DecodeTags([]byte{0xff, 0xdf, 0x7f, 0xff, 0xff, 0xff})
	if !errors.Is(err, msgpack.ErrShort) || len(tags) != 0 {
		t.Errorf("DecodeTags = %v, %v, want ErrShort", tags, err)
	}
}

func TestNodeNameVectors(t *testing.T) {
	var vs []struct {
		Name, Decoded string
		NodeName      string `json:"node_name"`
	}
	testutil.ReadVectors(t, "node_names.json", &vs)
	want := map[string]string{"accepted": "<nil>", "rejected-characters": "node name contains characters", "rejected-length": "node name too long"}
	for _, v := range vs {
		if err := checkNodeName(v.NodeName); !strings.Contains(fmt.Sprint(err), want[v.Decoded]) {
			t.Errorf("%s: got %v, want %s", v.Name, err, v.Decoded)
		}
	}
}

func FuzzDecodeTags(f *testing.F) {
	var vs []tagsVector
	testutil.ReadVectors(f, "tags.json", &vs)
	for _, v := range vs {
		f.Add(membertest.Unhex(f, v.Hex))
	}
	many := make(map[string]string)
	for i := range 1000 {
		many[strconv.Itoa(i)] = ""
	}
	f.Add(AppendTags(nil, 5, many))
	f.Fuzz(func(t *testing.T, meta []byte) {
		var tags map[string]string
		var err error
		testutil.CheckMemory(t, len(meta), func() { tags, err = DecodeTags(meta) })
		if err != nil || len(meta) == 0 || meta[0] != 0xff {
			return
		}
		again, err := DecodeTags(AppendTags(nil, 5, tags))
		if err != nil || !maps.Equal(again, tags) {
			t.Errorf("round trip of %v gives %v, %v", tags, again, err)
		}
	})
}

func TestFrequentTagChangesAreGossipedOncePerRound(t *testing.T) {
	w := newCluster(t, 1, 6, withLAN)
	w.run(15 * time.Second)
	h, other := w.hosts[0], w.hosts[5]
	other.events = nil
	for i := range 200 {
		h.setVersion(Token(100+i), fmt.Sprint(i))
		w.run(50 * time.Millisecond)
	}
	w.run(300 * time.Millisecond)
	if got := other.table.Member(h.name).Tags["v"]; got != "199" || len(other.events) > 90 {
		t.Errorf("version %q after %d updates in 50 rounds", got, len(other.events))
	}
}
