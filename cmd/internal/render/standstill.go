package render

import "time"

// standstill has the tests that have failed since the program last loaded a text.
type standstill struct {
	values, previousFile failedTests
	// mark is set from the first test of which nginx or HAProxy has loaded nothing.
	mark stuckMark
}

func (s *standstill) end() {
	s.mark.clear()
	*s = standstill{}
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
