package wire

import (
	"testing"

	"serf/sim/testutil"
)

func TestWithheldSlotHasATimeAndNoEvents(t *testing.T) {
	d := NewDecoder("test", 1, AppendWithheld([]byte("\x01\x80"), 1234), nil)
	slots := d.Slots()
	testutil.Require(t, d.Err())
	testutil.Want(t, "withheld", IsWithheld(slots), true)
	testutil.Want(t, "time", PeerTime(slots), 1234)
	testutil.Want(t, "events", len(slots[0].Events), 0)
	testutil.Want(t, "no slots are withheld", IsWithheld(nil), false)
}
