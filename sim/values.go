package sim

import (
	"errors"
	"fmt"
	"time"

	"serf/membership"
	"serf/membership/valuetable"
)

// saveTime is the time that a disk needs for the shared values. A crash within it loses the change.
const saveTime = int64(50 * time.Millisecond)

// SetValues changes shared values on host i. An empty text deletes a name. Unlike an agent, the
// host does not contact any member before or after the change, which thus spreads only by gossip.
func (w *World) SetValues(i int, texts map[string]string) error {
	w.hasValues = true
	h := &w.hosts[i]
	return h.command(func(c *membership.Cluster, now time.Time) error {
		var rejected error
		stopped := c.WithValues(now, func(k *membership.ValueKeeper) {
			rejected = k.Write(now, texts, "")
		})
		if err := errors.Join(stopped, rejected); err != nil {
			return err
		}
		table := &c.Values().Table
		w.see(Sight{Kind: SawWrite, Host: i, Life: h.lives, Texts: texts, Values: table})
		return nil
	})
}

// Value returns the text of a shared value on host i, which must be up.
func (w *World) Value(i int, name string) string {
	return w.hosts[i].cluster.Values().Table.Entries[name].Text
}

// presetValues writes Options.Values to the disks of all hosts.
func (w *World) presetValues() error {
	if len(w.options.Values) == 0 {
		return nil
	}
	table, err := valuetable.Table{}.Write(w.options.Values, "setup", "", time.Unix(0, 0))
	if err != nil {
		return fmt.Errorf("sim: %w", err)
	}
	w.hasValues = true
	for i := range w.hosts {
		w.hosts[i].disk.values = table
	}
	return nil
}

// loadValues passes the values on the disk to a member that has just started.
func (h *host) loadValues() {
	saved := h.disk.values
	if saved.Sum() == 0 {
		return
	}
	h.world.see(Sight{Kind: SawValues, Host: h.index, Life: h.lives, Values: &saved})
	now := h.now()
	// A member that has just started has not stopped.
	_ = h.cluster.WithValues(now, func(k *membership.ValueKeeper) {
		k.Set(now, k.Replica().With(saved))
	})
}

// noteValues reports and saves the shared values if the last input has changed them. Like an agent,
// only a host with a snapshot saves them.
func (h *host) noteValues() {
	if !h.up {
		return
	}
	r := h.cluster.Values()
	if r.Sum == h.seen.valueSum {
		return
	}
	h.seen.valueSum = r.Sum
	w := h.world
	w.see(Sight{Kind: SawValues, Host: h.index, Life: h.lives, Values: &r.Table})
	if w.ObserveValues != nil {
		w.ObserveValues(h.index)
	}
	if h.startup().Snapshot {
		h.later(w.clock.now+saveTime, func() { h.disk.values = r.Table })
	}
}
