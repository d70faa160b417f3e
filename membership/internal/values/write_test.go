package values

import (
	"io"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/parttest"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// driver stands in for the agent of the member m0, which has a disk.
type driver struct {
	*Keeper
	now     time.Time
	streams []valuetable.Effect                 // that are open, oldest first
	ended   map[valuetable.ID]valuetable.Effect // replies and outcomes
}

func newDriver(members int) *driver {
	p := parttest.New(members)
	newQuery := func() eventbus.QueryMessage { return eventbus.QueryMessage{} }
	k := New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, newQuery)
	k.Enable(p.Now, valuetable.Table{}, true)
	return &driver{Keeper: &k, now: p.Now, ended: map[valuetable.ID]valuetable.Effect{}}
}

func (d *driver) drain() {
	for _, e := range d.TakeEffects() {
		switch e.Kind {
		case valuetable.EffectRequest, valuetable.EffectPing:
			d.streams = append(d.streams, e)
		case valuetable.EffectCancel:
			d.streams = d.streams[1:]
		default:
			d.ended[e.ID] = e
		}
	}
}

// pass fires each deadline within the duration.
func (d *driver) pass(duration time.Duration) {
	end := d.now.Add(duration)
	for d.drain(); d.Deadline() <= d.env.At(end); d.drain() {
		d.now = d.env.Time(d.Deadline())
		d.Fire(d.now)
	}
	d.now = end
}

// respond ends the oldest stream. The peer has the local table.
func (d *driver) respond(reply valuetable.Message, err error) {
	d.drain()
	e := d.streams[0]
	d.streams = d.streams[1:]
	reply.Sum = d.Replica().Request("", valuetable.NoEntries).Sum
	d.OnResult(d.now, e.ID, &reply, err)
	d.drain()
}

func (d *driver) write(t *testing.T, text string) valuetable.ID {
	id, err := d.Write(d.now, map[string]string{"x": text}, "")
	testutil.Require(t, err)
	d.drain()
	return id
}

func (d *driver) save(version uint64, isSaved bool) {
	d.OnSave(d.now, version, isSaved)
	d.drain()
}

func TestReplyWaitsForTheSaveOfItsTable(t *testing.T) {
	for name, test := range map[string]struct {
		then func(d *driver)
		want bool
	}{
		"saved":       {func(d *driver) { d.save(2, true) }, true},
		"later table": {func(d *driver) { d.save(3, true) }, true},
		"failed":      {func(d *driver) { d.save(2, false) }, false},
		"hung":        {func(d *driver) { d.pass(saveTimeout) }, false},
	} {
		d, peer := newDriver(2), valuetable.Replica{}
		var id valuetable.ID
		for _, text := range []string{"first", "second"} {
			peer, _ = peer.Write(map[string]string{"x": text}, "m1", "", d.now)
			id, _ = d.OnRequest(d.now, new(peer.Request("m0", 0)))
		}
		d.save(1, true)
		if d.ended[id].Message != nil {
			t.Fatalf("%s: the save of an earlier table has ended the wait", name)
		}
		test.then(d)
		if reply := d.ended[id].Message; reply == nil || reply.IsSaved != test.want {
			t.Errorf("%s: got the reply %+v, want one with IsSaved %v", name, reply, test.want)
		}
	}
}

func TestWritesDuringAConfirmationShareTheNext(t *testing.T) {
	d := newDriver(2)
	first, second, third := d.write(t, "1"), d.write(t, "2"), d.write(t, "3")
	if first == second || second != third {
		t.Fatalf("the writes have the rounds %d, %d and %d", first, second, third)
	}
	d.respond(valuetable.Message{IsSaved: true}, nil)
	testutil.Want(t, "rounds that end before the local save", len(d.ended), 0)
	d.save(3, true)
	testutil.Want(t, "the first is confirmed", d.ended[first].Outcome.Result.Confirmed, true)
	d.pass(streamTimeout)
	testutil.WantList(t, "unreached", d.ended[second].Outcome.Result.Unreached, "m1")
	testutil.Want(t, "the second is confirmed", d.ended[second].Outcome.Result.Confirmed, false)
}

// The file of a renamed host has the table, but the next start would ignore it.
func TestWriteThatChangesNothingWaitsForAnUnsavedFile(t *testing.T) {
	for _, isSaved := range []bool{false, true} {
		d := newDriver(1)
		d.MarkUnsaved()
		id, err := d.Write(d.now, nil, "")
		testutil.Require(t, err)
		d.save(d.Replica().Version, isSaved)
		testutil.Want(t, "confirmed", d.ended[id].Outcome.Result.Confirmed, isSaved)
	}
}

func TestLargeClusterIsAskedUntilTwoHaveSaved(t *testing.T) {
	const peers = deliveredMax + 100
	for isSaved, unasked := range map[bool]int{true: 100, false: 0} {
		d := newDriver(peers + 1)
		id := d.write(t, "on")
		d.save(1, true)
		testutil.Want(t, "concurrent streams", len(d.streams), exchangesMax)
		for len(d.streams) > 0 {
			d.respond(valuetable.Message{IsSaved: isSaved}, nil)
		}
		r := d.ended[id].Outcome.Result
		testutil.Want(t, "unasked", r.Unasked, unasked)
		testutil.Want(t, "confirmed", r.Confirmed, isSaved)
	}
}

func TestRefreshAsksMoreUnlessATableIsCurrent(t *testing.T) {
	for name, test := range map[string]struct {
		isCurrent bool
		takes     time.Duration
		asked     int
	}{
		"current":     {true, stragglerWait, askedFirst},
		"not current": {false, refreshTimeout, exchangesMax},
	} {
		d := newDriver(100)
		id := d.Refresh(d.now)
		d.respond(valuetable.Message{IsCurrent: test.isCurrent}, nil) // all others are silent
		d.pass(test.takes - 1)
		testutil.Want(t, name+": rounds that end early", len(d.ended), 0)
		d.pass(1)
		o := d.ended[id].Outcome
		testutil.Want(t, name+": asked", len(o.Asked), test.asked)
		testutil.Want(t, name+": refreshed", o.IsRefreshed, test.isCurrent)
		testutil.Want(t, name+": open streams", len(d.streams), 0)
	}
}

func TestOnlyARunningMemberCountsAsUnsupported(t *testing.T) {
	for want, results := range map[valuetable.Receipt][]error{
		valuetable.Unsupported: {io.EOF, nil, io.EOF},
		valuetable.Received:    {io.EOF, nil, nil},
		valuetable.Silent:      {io.EOF, io.EOF},
	} {
		d := newDriver(2)
		id := d.Ask(d.now, d.others()[0])
		for _, err := range results {
			d.respond(valuetable.Message{}, err)
		}
		testutil.Want(t, "the receipt", d.ended[id].Outcome.Responses[0].Receipt, want)
	}
}

func TestAbortClosesTheStreamOfItsRoundOnly(t *testing.T) {
	d := newDriver(2)
	id := d.Ask(d.now, d.others()[0])
	d.Ask(d.now, d.others()[0])
	d.Abort(d.now, id)
	d.drain()
	testutil.Want(t, "open streams", len(d.streams), 1)
	testutil.Want(t, "the receipt", d.ended[id].Outcome.Responses[0].Receipt, valuetable.Silent)
}
