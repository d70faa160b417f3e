package wire

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim/msgpack"
)

func TestErrorsNameTheMessageAndTheField(t *testing.T) {
	for message, want := range map[string]string{
		"":                       "membership: join: empty message at byte 0; true",
		"\x00":                   "membership: join: unexpected message type at byte 0; false",
		"\x01\x81\xa5LTime\xa1x": "membership: join: LTime: wrong type at byte 9; true",
	} {
		_, err := DecodeJoin([]byte(message))
		testutil.Want(t, "error", fmt.Sprint(err, "; ", IsMalformed(err)), want)
	}
	testutil.Want(t, "other error is malformed", IsMalformed(eventbus.ErrLTime), false)
}

func TestComparisonSurvivesEncoding(t *testing.T) {
	q := CompareRequest{From: "a", Node: "b", Intent: 7, Sums: []byte("12345678")}
	if got, err := DecodeCompare(AppendCompare(nil, &q)); err != nil || !reflect.DeepEqual(got, q) {
		t.Errorf("got %+v and %v, want %+v", got, err, q)
	}
	got, err := DecodeCompare([]byte("\x41\x81\xa4Node\x92\xcc\x61\xcc\x62"))
	testutil.Require(t, err)
	testutil.Want(t, "name as a list of numbers", got.Node, "ab")
}

func TestElementsOfAMessageAreBounded(t *testing.T) {
	d := NewDecoder("test", 1, append([]byte{1, 0x80}, make([]byte, elementsMax)...), nil)
	d.Reserve(elementsMax)
	testutil.Want(t, "error at the limit", d.Err(), nil)
	d.Reserve(1)
	testutil.Want(t, "too many", errors.Is(d.Err(), eventbus.ErrElements), true)
	d = NewDecoder("test", 1, []byte{1, 0x80, 0}, nil)
	d.Reserve(2)
	testutil.Want(t, "too short", errors.Is(d.Err(), msgpack.ErrShort), true)
}

func TestOnlySlotsWithContentAreKept(t *testing.T) {
	const slots = "\x96\xc0\x80\x81\xa5LTime\x01\x81\xa4Time\x09\x81\xa4Time\x03" +
		"\x81\xa6Events\x91\x84\xa2CC\xc3\xa3Age\x01\xa6MinAge\x02\xa6MaxAge\x03"
	d := NewDecoder("test", 1, []byte("\x01\x80"+slots), nil)
	got := d.Slots()
	testutil.Require(t, d.Err())
	testutil.Want(t, "slots", len(got), 4)
	testutil.Want(t, "PeerTime", PeerTime(got), 9)
	testutil.Want(t, "events", fmt.Sprint(got[3].Events), "[{ [] true 1 2 3 0}]")
	d = NewDecoder("test", 1, []byte("\x01\x80"+slots[:len(slots)-1]), nil)
	testutil.Want(t, "truncated slots", len(d.Slots()), 0)
}

// HashiCorp Serf skips additional elements of the array form, whatever they are.
func TestAdditionalArrayElementsAreNotExtensions(t *testing.T) {
	join, err := DecodeJoin([]byte("\x01\x93\x05\xa1a\x07"))
	testutil.Require(t, err)
	testutil.Want(t, "join", join, JoinIntent{LTime: 5, Node: "a"})

	const event = "\x94\xa1e\xc0\xc3\x07"
	d := NewDecoder("test", 1, []byte("\x01\x80\x91\x93\x05\x91"+event+"\x09"), nil)
	slots := d.Slots()
	testutil.Require(t, d.Err())
	testutil.Want(t, "PeerTime", PeerTime(slots), 0)
	testutil.Want(t, "events", fmt.Sprint(slots[0].Events), "[{e [] false 0 0 0 0}]")
}

// The tags of thousands of members stay in memory.
func TestLongTagNeedsLittleMoreMemoryThanItsText(t *testing.T) {
	const members = 1000
	meta := eventbus.AppendTags([]byte{tagsMagic}, map[string]string{"a": strings.Repeat("x", 500)})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range members {
		tags, _ := DecodeTags(meta)
		testutil.Want(t, "length of the value", len(tags["a"]), 500)
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / members; got > 4000 {
		t.Errorf("got %d bytes for each member, want at most 4000", got)
	}
}

func TestClaimedNumberOfTagsReservesNoMemory(t *testing.T) {
	meta := append([]byte{tagsMagic}, "\xde\xff\xff\xa1a\xa1b"...) // one of 65,535 tags
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	tags, err := DecodeTags(meta)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; err == nil || tags["a"] != "b" || got > 1<<20 {
		t.Errorf("got %v and the error %v with %d bytes, want the first tag, an error and little memory", tags, err, got)
	}
}

func TestNilListDoesNotRaiseTheBoundOfElements(t *testing.T) {
	d := NewDecoder("test", 1, append([]byte{1, 0x80, 0xc0}, make([]byte, elementsMax+1)...), nil)
	d.ListLen()
	testutil.Want(t, "error of the list", d.Err(), nil)
	d.Reserve(elementsMax + 1)
	testutil.Want(t, "too many", errors.Is(d.Err(), eventbus.ErrElements), true)
}
