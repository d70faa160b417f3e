package membership

import (
	"errors"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/swim"
)

func TestPathTestEndsWithItsResult(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.joinAll()
	a, b := w.hosts[0], w.hosts[1]
	test := swim.PathTest{Name: b.name, To: b.addr, Timeout: time.Second}
	if err := a.TestPath(w.now, 1, test); err != nil {
		t.Fatal(err)
	}
	a.drain()
	w.waitFor(time.Second, "the test ends", a.isDone(1))
	if d := a.dones[1]; d.Err != nil || d.From != b.addr || d.RTT <= 0 {
		t.Errorf("got %+v, want an ack from %v", d, b.addr)
	}
	b.crash()
	if err := a.TestPath(w.now, 2, test); err != nil {
		t.Fatal(err)
	}
	a.drain()
	w.waitFor(2*time.Second, "the test ends", a.isDone(2))
	if d := a.dones[2]; !errors.Is(d.Err, swim.ErrNoAck) {
		t.Errorf("member that is down: got %v, want %v", d.Err, swim.ErrNoAck)
	}
	if err := a.TestPath(w.now, 3, test); err != nil {
		t.Fatal(err)
	}
	a.Shutdown(w.now)
	a.drain()
	if d := a.dones[3]; !errors.Is(d.Err, ErrStopped) {
		t.Errorf("test during the shutdown: got %v, want %v", d.Err, ErrStopped)
	}
}

func TestReturnPathTestSendsLongResponse(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.joinAll()
	a, b := w.hosts[0], w.hosts[1]
	id := a.ask(1, QueryParams{Name: eventbus.QueryPing, Ack: true, WaitFull: true})
	if err := a.TestReturnPath(w.now, id, b.name); err != nil {
		t.Fatal(err)
	}
	a.drain()
	w.waitFor(10*time.Second, "the query ends", a.isDone(1))
	long := 0
	for _, answer := range a.answers[1] {
		if strings.HasPrefix(answer, b.name+" response ") && len(answer) > 1200 {
			long++
		}
	}
	if long != 1 {
		t.Errorf("got %d long responses of %s, want 1", long, b.name)
	}
	if err := a.TestReturnPath(w.now, id, "unknown"); !errors.Is(err, ErrNoRelay) {
		t.Errorf("unknown member: got %v, want %v", err, ErrNoRelay)
	}
}

func TestReturnPathTestNeedsAMemberThatRelays(t *testing.T) {
	for version, want := range map[uint8]error{4: ErrNoRelay, 5: nil} {
		m := newTestCluster("self")
		long := strings.Repeat("n", 1400) // leaves no room for a payload
		m.table.OnJoin(0, &swim.Info{Name: long, Addr: newAddr(2), Versions: swim.Versions{1, version, 2}})
		if err := m.TestReturnPath(m.now, eventbus.QueryID{}, long); !errors.Is(err, want) {
			t.Errorf("protocol version %d: got %v, want %v", version, err, want)
		}
	}
}
