package agent

import (
	"context"
	"errors"
	"time"

	"serf/agent/shared/runlink"
	"serf/agent/shared/values"
	"serf/membership"
	"serf/membership/valuetable"
)

// Value is the text of a shared value in its field Value, and the member that has set it in By.
type Value = valuetable.Value

// ValueResult is the outcome of [Agent.SetValues]. For its fields, see
// [serf/membership/valuetable.Result].
type ValueResult = valuetable.Result

func (a *Agent) checkValues(ctx context.Context) error {
	if a.values == nil {
		return errors.New("values need Config.SharesValues")
	}
	return ctx.Err()
}

// Values returns the values that all members share, as "serf values" does, and a channel that is
// closed when they may have changed. The map must not be modified. Call [Agent.Join] first. An agent
// that has not received the values yet waits for them, and then fails.
func (a *Agent) Values(ctx context.Context) (_ map[string]Value, changed <-chan struct{}, _ error) {
	if err := a.checkValues(ctx); err != nil {
		return nil, nil, err
	}
	return a.values.Read(ctx)
}

// SetValues sets values on all members as one change. An empty text deletes a name. After an error,
// nothing has changed. Only agents with Config.SnapshotPath save values.
func (a *Agent) SetValues(ctx context.Context, texts map[string]string) (ValueResult, error) {
	if err := a.checkValues(ctx); err != nil {
		return ValueResult{}, err
	}
	return a.values.Write(ctx, texts, "")
}

// ForValues is for the packages of this module only. It may change in any release.
func (a *Agent) ForValues() *values.Store { return a.values }

// openValues reads the values of the previous run, and passes them to cluster.
func (a *Agent) openValues(cfg *Config, link *runlink.Values, cluster *membership.Cluster) {
	if !cfg.SharesValues {
		_ = cluster.WithValues(time.Now(), (*membership.ValueKeeper).Disable) // it is new
		return
	}
	a.values = values.Open(a.ctx, values.Config{
		Name: a.name, SnapshotPath: cfg.SnapshotPath, Link: link, Log: a.log, Changed: a.Changed,
		View: func() (*View, error) { return a.View(), a.RatedView().Doubt(1) },
		InLoop: func(f func(time.Time, *membership.ValueKeeper)) error {
			// The context of a caller could end after f has made its change.
			_, err := a.do(a.ctx, command{run: func(l *loop, now time.Time) error {
				return l.cluster.WithValues(now, func(k *membership.ValueKeeper) { f(now, k) })
			}})
			return err
		},
	})
	if r, now := a.values.Replica(), time.Now(); r.Sum != 0 {
		_ = cluster.WithValues(now, func(k *membership.ValueKeeper) { k.Set(now, k.Replica().With(r.Table)) }) // it is new
	}
}
