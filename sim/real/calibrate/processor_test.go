//go:build real

package calibrate

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// usage is the CPU usage of all agents up to a time.
type usage struct {
	at         time.Time
	ran        time.Duration // on a processor
	waited     time.Duration // runnable, but without a processor
	timeslices float64       // that threads got
	reading    time.Duration // CPU time of this program, which reads the logs
}

// usage returns the usage of the agents and of this program.
func (c *cluster) usage() usage {
	u := usage{at: time.Now()}
	for _, a := range c.Agents {
		if !a.Running() {
			c.t.Fatalf("%s has exited (%s)", a.Node, a.State())
		}
		// Glob fails only if the pattern is malformed.
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", a.PID()))
		for _, file := range threads {
			if err := u.add(file); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	var self syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &self); err != nil {
		c.t.Fatal(err)
	}
	u.reading = time.Duration(self.Utime.Nano() + self.Stime.Nano())
	return u
}

// add adds the statistics of a thread: nanoseconds on a processor, nanoseconds of waiting for one,
// and the number of time slices. It ignores a thread that has exited.
func (u *usage) add(file string) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	fields := strings.Fields(string(b))
	if len(fields) != 3 {
		return fmt.Errorf("%s: %q is not the statistics of a thread", file, b)
	}
	var n [3]float64
	for i, f := range fields {
		if n[i], err = strconv.ParseFloat(f, 64); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	u.ran, u.waited, u.timeslices = u.ran+time.Duration(n[0]), u.waited+time.Duration(n[1]), u.timeslices+n[2]
	return nil
}

// spent returns the usage since an earlier one.
func (u usage) spent(from usage) usage {
	u.ran, u.waited, u.timeslices, u.reading = u.ran-from.ran, u.waited-from.waited, u.timeslices-from.timeslices, u.reading-from.reading
	return u
}

// machine has the measurements from which the simulation gets its parameters.
type machine struct {
	processors int
	idle       usage // per second without events
	event      usage // per event, in addition to idle
	// wait is how long a thread waits for a processor before each time slice, without events. Other
	// programs cause it.
	wait time.Duration
}

// newMachine calculates the measurements from the usage before and after an idle time, and after
// the events that followed.
func newMachine(processors int, before, idle, after usage, events int) machine {
	m := machine{processors: processors, idle: idle.spent(before)}
	seconds := idle.at.Sub(before.at).Seconds()
	m.wait = time.Duration(float64(m.idle.waited) / max(1, m.idle.timeslices))
	m.idle = m.idle.scale(1 / seconds)
	all, background := after.spent(idle), m.idle.scale(after.at.Sub(idle.at).Seconds())
	m.event = all.spent(background).scale(1 / float64(events))
	return m
}

func (u usage) scale(factor float64) usage {
	u.ran, u.waited = time.Duration(float64(u.ran)*factor), time.Duration(float64(u.waited)*factor)
	u.timeslices, u.reading = u.timeslices*factor, time.Duration(float64(u.reading)*factor)
	return u
}

// input returns the CPU time for each packet of an event, including the time for reading the logs.
// Noise can make the measured time negative.
func (m *machine) input(packets float64) time.Duration {
	return time.Duration(float64(max(0, m.event.ran+m.event.reading)) / packets)
}

func TestUsageOfEventsExcludesIdleUsage(t *testing.T) {
	at := time.Unix(0, 0)
	before := usage{at: at, ran: time.Second, waited: time.Second, timeslices: 100}
	idle := usage{at: at.Add(10 * time.Second), ran: 1100 * time.Millisecond, waited: 1020 * time.Millisecond, timeslices: 200, reading: 10 * time.Millisecond}
	after := usage{at: at.Add(30 * time.Second), ran: 1500 * time.Millisecond, waited: 1160 * time.Millisecond, timeslices: 500, reading: 50 * time.Millisecond}
	m := newMachine(2, before, idle, after, 10)
	if want := 20 * time.Millisecond; m.event.ran != want { // 400 ms less 200 ms of 20 idle seconds
		t.Errorf("an event took %v of a processor, want %v", m.event.ran, want)
	}
	if want := 2 * time.Millisecond; m.event.reading != want {
		t.Errorf("reading the logs of an event took %v, want %v", m.event.reading, want)
	}
	if want := 200 * time.Microsecond; m.wait != want { // 20 ms in 100 time slices
		t.Errorf("wait of %v per time slice, want %v", m.wait, want)
	}
	if got, want := m.input(220), 100*time.Microsecond; got != want {
		t.Errorf("a packet takes %v, want %v", got, want)
	}
}

func TestThreadStatisticsAreAdded(t *testing.T) {
	file := filepath.Join(t.TempDir(), "schedstat")
	if err := os.WriteFile(file, []byte("1163522 10053391 2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var u usage
	for range 2 {
		if err := u.add(file); err != nil {
			t.Fatal(err)
		}
	}
	if u.ran != 2327044 || u.waited != 20106782 || u.timeslices != 4 {
		t.Errorf("got %+v", u)
	}
	if err := u.add(file + ".gone"); err != nil {
		t.Errorf("a thread that has exited: %v", err)
	}
	if err := os.WriteFile(file, []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := u.add(file); err == nil {
		t.Error("invalid statistics are not an error")
	}
}
