package systimer

import "time"

// Wakeup wakes a goroutine at its next deadline. It is a timer of package time, until
// UseSystem replaces it.
type Wakeup struct {
	C       <-chan time.Time
	runtime *time.Timer
	system  *Timer
}

// NewWakeup returns a stopped Wakeup.
func NewWakeup() Wakeup {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return Wakeup{C: t.C, runtime: t}
}

// UseSystem switches to a timer of the system, which needs less processor time in an idle agent. It
// is only for agents with sockets, since others may run on virtual time. If the system has no such
// timer, nothing changes.
func (t *Wakeup) UseSystem() {
	if system, err := New(); err == nil {
		t.system, t.C = system, system.C
	}
}

// Set starts the timer again. later reports that it is running and would expire before d. A timer
// of package time is then replaced: after a Reset, the runtime would still wake the process at the
// old time, which costs an idle agent a wake-up for each probe.
func (t *Wakeup) Set(d time.Duration, later bool) {
	switch {
	case t.system != nil:
		t.system.Reset(d)
	case later:
		t.runtime.Stop()
		t.runtime = time.NewTimer(d)
		t.C = t.runtime.C
	default:
		t.runtime.Reset(d)
	}
}

// Stop stops the timer. A timer of the system may still deliver an earlier signal.
func (t *Wakeup) Stop() {
	t.runtime.Stop()
	if t.system != nil {
		t.system.Stop()
	}
}

// Close releases the timer.
func (t *Wakeup) Close() {
	t.Stop()
	if t.system != nil {
		t.system.Close()
	}
}
