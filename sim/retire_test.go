package sim

import (
	"net/netip"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// mover is the host that changes its address, while the old one still leads to it.
const mover = 1

// addrChanges are the ways in which that happens. Each returns the new address.
var addrChanges = map[string]func(*testing.T, *World) netip.AddrPort{
	"packets leave from the old address": func(t *testing.T, w *World) netip.AddrPort {
		h := &w.hosts[mover]
		h.lease++
		alias := h.addr()
		h.lease--
		testutil.Require(t, h.command(func(c *membership.Cluster, now time.Time) error { return c.SetAddr(now, alias) }))
		return alias
	},
	"packets leave from the new address": func(_ *testing.T, w *World) netip.AddrPort {
		w.Move(mover)
		return w.hosts[mover].addr()
	},
	"restart": func(t *testing.T, w *World) netip.AddrPort {
		w.Crash(mover)
		w.hosts[mover].lease++
		testutil.Require(t, w.Start(mover))
		testutil.Require(t, w.Join(mover, 0))
		return w.hosts[mover].addr()
	},
}

// disagreement is a cluster whose members list the mover at its old address.
type disagreement struct {
	*World
	t      *testing.T
	addr   netip.AddrPort             // the new one
	events map[eventbus.EventType]int // about the mover
}

func newDisagreement(t *testing.T, seed uint64, hosts int, loss float64, change func(*testing.T, *World) netip.AddrPort) *disagreement {
	lossy := lan
	lossy.Loss, lossy.Resend = loss, true
	w, err := NewWorld(Options{Seed: seed, Hosts: hosts, Network: lossy, Direct: true, Shared: true, keepsAddrs: true})
	testutil.Require(t, err)
	testutil.Require(t, w.Populate())
	d := &disagreement{World: w, t: t, events: make(map[eventbus.EventType]int)}
	w.Observe = d.observe
	testutil.Require(t, w.SetTags(mover, map[string]string{"run": "1"})) // raises the incarnation
	w.Run(5 * time.Second)
	d.addr = change(t, w)
	w.Run(2 * time.Second)
	testutil.Require(t, w.SetTags(mover, map[string]string{"run": "2"}))
	return d
}

func (d *disagreement) observe(host int, e *membership.Effect) {
	switch {
	case e.Kind == membership.EffectNameLost:
		d.t.Errorf("host %d has given up its name", host)
	case e.Kind != membership.EffectNotice || e.Notice.Kind != membership.NoticeMember || host == mover:
		// Only the changes that other members see are of interest.
	case e.Notice.Member.Name == d.Name(mover):
		d.events[e.Notice.Type]++
	case e.Notice.Type != eventbus.MemberJoin:
		d.t.Errorf("host %d reports %v for %s", host, e.Notice.Type, e.Notice.Member.Name)
	}
}

// retire does what the agent does after a push/pull with host 0.
func (d *disagreement) retire() {
	listed, _ := d.hosts[0].cluster.Detected(d.Name(mover))
	testutil.Require(d.t, d.hosts[mover].command(func(c *membership.Cluster, now time.Time) error {
		return c.RetireAddr(now, listed.Info.Addr, listed.Incarnation)
	}))
}

// behind returns the number of members that lack the mover's address, status or tags.
func (d *disagreement) behind() (n int) {
	for i := range d.Hosts() {
		m := d.member(i, mover)
		if m == nil || m.Status != eventbus.StatusAlive || !swim.SameAddr(m.Addr, d.addr) || m.Tags["run"] != "2" {
			n++
		}
	}
	return n
}

// wantAgreement requires that all members agree soon and for good.
func (d *disagreement) wantAgreement() {
	d.t.Helper()
	began := d.Now()
	if !d.RunUntil(30*time.Second, 500*time.Millisecond, func() bool { return d.behind() == 0 }) {
		d.t.Fatalf("%d members are behind after 30 s", d.behind())
	}
	d.t.Logf("all agree after %v", d.Now()-began)
	d.Run(70 * time.Second)
	testutil.Want(d.t, "members that are behind later", d.behind(), 0)
	testutil.Want(d.t, "failures of the mover", d.events[eventbus.MemberFailed], 0)
}

func TestThousandMembersDropARetiredAddress(t *testing.T) {
	testutil.Long(t)
	for name, change := range addrChanges {
		t.Run(name, func(t *testing.T) {
			d := newDisagreement(t, 1, 1000, 0.05, change)
			d.retire()
			d.wantAgreement()
			testutil.Want(t, "leaves of the mover", d.events[eventbus.MemberLeave], d.Hosts()-1)
		})
	}
}

func TestMembersDisagreeUntilTheAddressIsRetired(t *testing.T) {
	for name, change := range addrChanges {
		t.Run(name, func(t *testing.T) {
			for _, hosts := range []int{2, 12} {
				d := newDisagreement(t, 2, hosts, 0, change)
				d.Run(2 * time.Minute)
				testutil.Want(t, "members that are behind", d.behind(), hosts-1)
				d.retire()
				d.wantAgreement()
			}
		})
	}
}

func TestMemberDropsARetiredAddressAfterAnOutage(t *testing.T) {
	d := newDisagreement(t, 3, 100, 0, addrChanges["restart"])
	d.Partition(50)
	d.retire()
	d.Run(5 * time.Second)
	testutil.Want(d.t, "members that are behind", d.behind(), 1)
	d.Heal()
	d.wantAgreement()
}

// With loss, some members suspect the mover before it retires its address, and others do not.
func TestRetirementCoversRecordsWithOtherIncarnations(t *testing.T) {
	retired := 0
	for seed := range uint64(20) {
		d := newDisagreement(t, seed, 10, 0.15, addrChanges["packets leave from the old address"])
		d.Run(time.Duration(seed) * time.Second)
		if d.behind() == d.Hosts()-1 { // otherwise the mover has failed meanwhile
			d.retire()
			d.wantAgreement()
			retired++
		}
	}
	if retired < 10 {
		t.Errorf("only %d clusters needed a retirement", retired)
	}
}

// A restarted agent starts a vote about its name, which it loses to its own previous address.
func TestMemberKeepsItsNameIfItReturnsDuringTheVote(t *testing.T) {
	d := newDisagreement(t, 4, 5, 0, func(t *testing.T, w *World) netip.AddrPort {
		w.Freeze(4, 3*time.Second) // the vote waits for this member
		return addrChanges["restart"](t, w)
	})
	h := &d.hosts[mover]
	h.lease--
	d.addr = h.addr()
	testutil.Require(t, h.command(func(c *membership.Cluster, now time.Time) error { return c.SetAddr(now, d.addr) }))
	d.wantAgreement()
	testutil.Want(t, "votes", h.cluster.Stats().ConflictVotes, 1)
	testutil.Want(t, "leaves of the mover", d.events[eventbus.MemberLeave], 0)
}
