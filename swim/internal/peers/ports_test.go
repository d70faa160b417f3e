package peers

import (
	"testing"

	"serf/sim/testutil"
)

func TestUnprovenPortsAndOneOtherAreTestedInEachPeriod(t *testing.T) {
	var p Ports
	witnessed := []uint32{1, 2, 3}
	tested := func() (list []uint32) {
		for member, ok := p.NextTest(witnessed); ok; member, ok = p.NextTest(witnessed) {
			list = append(list, member)
		}
		return list
	}
	p.NoteRefusing(1)
	p.Reset(1)
	testutil.Want(t, "refusing at a new address", p.IsRefusing(1), false)
	p.Reset(2)
	p.NoteAccepted(2)
	for _, period := range [][]uint32{{1}, {1, 2}, {1, 3}, {1}} {
		testutil.WantList(t, "tested", tested(), period...)
		testutil.Want(t, "further tests", p.MayHaveTest(), false)
		p.Renew(witnessed)
	}
}

func TestPortIsTestedUntilItsStateIsKnown(t *testing.T) {
	var p Ports
	tested := func() bool { _, ok := p.NextTest([]uint32{1, 2}); return ok }
	p.Reset(2)
	testutil.Want(t, "new member is proven", p.IsProven(2), false)
	testutil.Want(t, "tests of a new member", [2]bool{tested(), tested()}, [2]bool{true, false})
	p.NoteRefusing(2)
	testutil.Want(t, "test after the first refusal", tested(), true)
	p.NoteRefusing(2)
	testutil.Want(t, "test after the second refusal", tested(), false)
	p.NoteAccepted(2)
	testutil.Want(t, "proven and refusing",
		[2]bool{p.IsProven(2), p.IsRefusing(2)}, [2]bool{true, false})
}

func TestProvenPortCanBecomeUnprovenAgain(t *testing.T) {
	var p Ports
	for _, doubt := range []func(uint32){p.NoteRefusing, p.NoteUnanswered, p.NoteRefusing, p.Reset} {
		p.NoteAccepted(1)
		p.NextTest(nil)
		doubt(1)
		testutil.Want(t, "proven", p.IsProven(1), false)
	}
	testutil.Want(t, "a test is due", p.MayHaveTest(), true)
}
