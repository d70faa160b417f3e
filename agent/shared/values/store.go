// Package values is the part of an agent that saves and serves the values that all members share.
//
// Start with Store.Read and Store.Write. The state machine of package membership holds the table
// and spreads it. exchange.go asks a few members before a read or around a write, and disk.go stores
// the table. Until a value is read, written or received, or a handler or a file exists, a Store has
// no goroutine or file, and sends nothing.
//
// Its API is not stable.
package values

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/runlink"
	"serf/membership"
	"serf/membership/valuetable"
)

const (
	component = "values"
	// joinedWait is how long a read waits for the table of a cluster that the agent has just joined.
	joinedWait = time.Second
)

// Config is what a Store needs of its agent.
type Config struct {
	Name, SnapshotPath string
	Link               *runlink.Values
	Log                *journal.Journal
	// View returns the members, and why that list is doubtful.
	View func() (*membership.View, error)
	// Changed waits for a later view.
	Changed func(context.Context, *membership.View) (*membership.View, error)
	// InLoop calls f in the event loop. Publish has been called when it returns nil.
	InLoop func(f func(time.Time, *membership.ValueKeeper)) error
}

// Store is the part of an agent that has the values. It is safe for concurrent use.
type Store struct {
	cfg      Config
	ctx      context.Context // of the agent
	disk     *disk           // nil: the values are in memory only
	hadFile  bool
	openedAt time.Time
	scripts  atomic.Pointer[runlink.ValueScripts]

	following sync.Once
	readyBy   atomic.Pointer[time.Time] // when reads stop waiting for usable; nil until follow
	// usable is set when reads and handlers may use the table, and current with Replica.IsCurrent.
	usable, current latch
	refreshes       rounds[error]
	confirmations   rounds[valuetable.Result]
	state           atomic.Pointer[state]
}

// state is an immutable version of the table.
type state struct {
	*valuetable.Replica
	values   map[string]valuetable.Value
	replaced chan struct{} // closed when there is a later table
}

// latch is a condition that stays true once it is set.
type latch struct {
	context.Context
	set context.CancelFunc
}

func newLatch() (l latch) {
	l.Context, l.set = context.WithCancel(context.Background())
	return l
}

func (l latch) isSet() bool { return l.Err() != nil }

// await waits until l is set, ctx ends or the timeout has passed.
func (l latch) await(ctx context.Context, timeout time.Duration) {
	select {
	case <-l.Done():
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}

// Open reads the file that belongs to the snapshot, if any, and replies to other members until ctx
// ends. The state machine must start with the result of Replica.
func Open(ctx context.Context, cfg Config) *Store {
	s := &Store{cfg: cfg, ctx: ctx, openedAt: time.Now(), usable: newLatch(), current: newLatch()}
	var t valuetable.Table
	if cfg.SnapshotPath != "" {
		s.disk = newDisk(cfg.SnapshotPath+suffix, cfg.Name, cfg.Log, func() valuetable.Table { return s.state.Load().Table })
		t, s.hadFile = s.disk.load(cfg.Link.FormerName, cfg.Link.IsClone)
	}
	s.state.Store(&state{new(valuetable.Replica{}.With(t)), t.Values(), make(chan struct{})})
	if s.hadFile && cfg.Link.FormerName != "" {
		s.disk.save() // the next start no longer knows the former name
	}
	cfg.Link.Serve(s.reply)
	return s
}

// Replica returns the latest replica.
func (s *Store) Replica() *valuetable.Replica { return s.state.Load().Replica }

// Run keeps scripts, which may be nil, current. Call it again after a reload.
func (s *Store) Run(scripts runlink.ValueScripts) {
	if scripts != nil {
		s.scripts.Store(&scripts)
	}
	if s.hadFile || (scripts != nil && scripts.Exist()) {
		s.follow()
	}
	s.applyScripts()
}

// Close waits until the file is written, unless the disk is hung.
func (s *Store) Close() { s.disk.close() }

// Publish takes the replica of the state machine, and starts to save and apply it. Only the event
// loop calls it.
func (s *Store) Publish(r *valuetable.Replica) {
	old := s.state.Load()
	if r == old.Replica {
		return
	}
	next, isNew := &state{r, old.values, old.replaced}, r.Sum != old.Sum
	if isNew {
		next.values, next.replaced = r.Table.Values(), make(chan struct{})
	}
	if r.Replaced != old.Replaced {
		s.disk.keep(*r.Replaced)
		s.cfg.Log.Printf(journal.Warn, component, "Replacing the values of this host, because they come from a cluster with another key; run serf doctor")
	}
	s.state.Store(next)
	if isNew {
		s.disk.save()
		close(old.replaced)
		for _, name := range valuetable.Changed(old.Table, r.Table) {
			e := r.Table.Entries[name]
			s.cfg.Link.RecordChange(name, e.Text)
			s.cfg.Log.Printf(journal.Info, component, "Value %s is now %q, set by member %q (user %q); it was %q",
				name, e.Text, e.By, e.User, old.values[name].Value)
		}
	}
	if isNew || (r.IsCurrent && !old.IsCurrent) {
		if r.IsCurrent {
			s.current.set()
			s.usable.set()
		}
		go s.applyScripts()
	}
}

func (s *Store) applyScripts() {
	if scripts := s.scripts.Load(); scripts != nil && s.usable.isSet() {
		(*scripts).Apply(func(name string) string { return s.state.Load().values[name].Value })
	}
}

// use lets reads and handlers use the table.
func (s *Store) use(isCurrent bool) error {
	err := s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		r := *k.Replica()
		r.IsCurrent = r.IsCurrent || isCurrent
		k.Set(now, r)
	})
	if err == nil {
		s.usable.set()
		s.applyScripts()
	}
	return err
}

// Read returns the values by name, and a channel that is closed when they may have changed. The map
// must not be modified. An agent that does not know the values yet waits for them, and then fails.
func (s *Store) Read(ctx context.Context) (_ map[string]valuetable.Value, changed <-chan struct{}, _ error) {
	s.follow()
	switch {
	case !s.usable.isSet():
		s.usable.await(ctx, max(time.Until(*s.readyBy.Load()), joinedWait))
	case !s.current.isSet() && len(s.others()) > 0:
		s.current.await(ctx, joinedWait)
	}
	if !s.usable.isSet() {
		return nil, nil, errors.New("this agent has not received the cluster's values yet; run serf doctor")
	}
	now := s.state.Load()
	return now.values, now.replaced, nil
}

// History returns the latest change of each name. Call Read first.
func (s *Store) History() map[string]valuetable.Change { return s.Replica().Table.History() }

// Write sets values on all members as one change. An empty text deletes a name. After an error,
// nothing has changed.
func (s *Store) Write(ctx context.Context, texts map[string]string, user string) (_ valuetable.Result, err error) {
	if len(texts) == 0 {
		return valuetable.Result{}, errors.New("the change has no names")
	}
	for name, text := range texts {
		if err := valuetable.Check(name, text); err != nil {
			return valuetable.Result{}, err
		}
	}
	// The stamp must exceed those of earlier writes that this agent has missed.
	if err := s.Refresh(ctx); err != nil {
		return valuetable.Result{}, fmt.Errorf("the value was not changed: %w", err)
	}
	var before int64
	if stopped := s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		before, err = k.Replica().Table.Latest(), k.Write(now, texts, user)
	}); stopped != nil {
		return valuetable.Result{}, stopped
	}
	if err != nil {
		return valuetable.Result{}, err
	}
	s.follow()
	round := s.confirmations.join(func() valuetable.Result { return s.confirm(s.ctx, before) })
	<-round.done
	r := round.result
	for name, text := range texts {
		r.Replaced = r.Replaced || s.state.Load().values[name].Value != text
	}
	return r, nil
}

// Status is the state of a Store.
type Status struct {
	InUse, IsUsable bool
	Values          int // the number of names that are set
	// Unfetched is a member whose different values cannot be fetched, or empty.
	Unfetched string
	// Moved is the path at which the values from a cluster with another key have been kept, or empty.
	Moved string
	// Path is that of the file. It is empty if the agent has no snapshot.
	Path string
	// SaveErr is why the file lacks the latest table.
	SaveErr error
	// Damaged is the path at which a damaged file has been kept at the start, or empty.
	Damaged string
}

// Status returns the state of s. It does not wait for the disk, and sends nothing.
func (s *Store) Status() Status {
	now := s.state.Load()
	status := Status{InUse: s.readyBy.Load() != nil || now.Sum != 0, IsUsable: s.usable.isSet(), Values: len(now.values), Unfetched: now.Unfetched}
	status.IsUsable = status.IsUsable || (s.readyBy.Load() == nil && now.Sum != 0) // nothing has asked for them yet
	if d := s.disk; d != nil {
		status.Path, status.SaveErr, status.Damaged = d.writer.Path, d.trouble(), d.damaged
		if now.Replaced != nil {
			status.Moved = d.writer.Path + ignoredSuffix
		}
	}
	return status
}

// CheckName returns an error unless a value can have this name.
func CheckName(name string) error { return valuetable.Check(name, "") }
