package membership

import (
	"time"

	"serf/membership/internal/values"
	"serf/membership/valuetable"
)

// ValueKeeper holds the values that all members share. It may change in any release.
type ValueKeeper = values.Keeper

// Values returns the local values. It is for the packages of this module only, and may change in
// any release.
func (c *Cluster) Values() *valuetable.Replica { return c.values.Replica() }

// TakeValueEffects returns the effects for values since its last call. It is for the packages of
// this module only, and may change in any release.
func (c *Cluster) TakeValueEffects() []valuetable.Effect { return c.values.TakeEffects() }

// WithValues calls f as one input. It is for the packages of this module only, and may change in
// any release.
func (c *Cluster) WithValues(now time.Time, f func(*ValueKeeper)) error {
	if c.env.Stopped() {
		return ErrStopped
	}
	f(&c.values)
	c.endInput(now)
	return nil
}
