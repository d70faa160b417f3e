package render

import (
	"cmp"
	"time"
)

// standstill has the tests that have failed since the program last loaded a text.
type standstill struct {
	values, previousFile failedTests
	turn                 int // counts the failed tests of values
	// servers is the digest of those that the program had, or else of those in the first test.
	servers string
	// mark is set from the first test of which nginx or HAProxy has loaded nothing.
	mark stuckMark
}

func (s *standstill) end() {
	s.mark.clear()
	*s = standstill{}
}

// noteFailedValues records a failed test of values with the servers tested. loaded are those that
// the program has, or "".
func (s *standstill) noteFailedValues(l *layout, loaded, tested string, t timing) {
	if s.values.isFirst(l) {
		s.turn = 0
		s.servers = cmp.Or(loaded, tested)
	}
	s.turn++
	if s.values.isDue(l) {
		s.values.add(l, t)
	}
}

// failedTests spaces out the tests of one kind.
type failedTests struct {
	layout *layout // of the last test, or nil; SIGHUP replaces the layout, and so starts anew
	at     time.Time
	delay  time.Duration // from at until the next test
}

func (f *failedTests) isFirst(l *layout) bool { return f.layout == nil || f.layout != l }

func (f *failedTests) isDue(l *layout) bool { return f.isFirst(l) || time.Since(f.at) >= f.delay }

// add records a test that was due.
func (f *failedTests) add(l *layout, t timing) {
	if f.isFirst(l) {
		f.delay = 0
	}
	f.layout = l
	f.at = time.Now()
	f.delay = min(max(2*f.delay, t.stepBackMin), t.rejectedMax)
}
