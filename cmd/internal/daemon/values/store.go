// Package values keeps the values that all agents of a cluster share, for "serf values".
//
// Start with Store.Read and Store.Write. Package valuetable has the rules for merging and
// confirming writes. exchange.go sends tables to members, follow.go decides when, and disk.go
// stores the table.
//
// Until a value is read, written or received, or a handler or a file exists, a Store has no
// goroutine or file, and sends nothing.
package values

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/runlink"
	"serf/agent/shared/valuetable"
)

const (
	component = "values"
	// tableBytesMax limits a table in the file or in a message. It is several times the largest
	// table that one member can write, because the sides of a split can each fill theirs.
	tableBytesMax = 4 << 20
	// joinedWait is how long a read waits for the table of a cluster that the agent has just joined.
	joinedWait = time.Second
)

// Store is the part of an agent that has the values. It is safe for concurrent use.
type Store struct {
	agent    *agent.Agent
	link     *runlink.Values
	log      *journal.Journal
	disk     *disk // nil: the values are in memory only
	hadFile  bool
	openedAt time.Time
	scripts  atomic.Pointer[runlink.ValueScripts]

	following sync.Once
	readyBy   atomic.Pointer[time.Time] // when reads stop waiting for usable; nil until follow
	// usable is set when reads and handlers may use the table, and current when the table has been
	// compared with the cluster. A host that starts alone with an old disk has a usable table, but
	// a new host must not take that for the table of the cluster.
	usable, current latch

	changing sync.Mutex // held while state is replaced
	state    atomic.Pointer[state]
}

// state is an immutable version of the table.
type state struct {
	table    valuetable.Table
	values   map[string]valuetable.Value
	sum      []byte        // of table; nil if that is empty
	replaced chan struct{} // closed when there is a later state
}

func newState(t valuetable.Table) *state {
	s := &state{table: t, values: t.Values(), replaced: make(chan struct{})}
	if !t.Equal(valuetable.Table{}) {
		s.sum = checksum(encode(t))
	}
	return s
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

// Open reads the file that belongs to the snapshot at snapshotPath, if any, and replies to other
// members until a stops. Call it in [agent.Config.OnStart]: until then, other members would take
// the agent for one that does not support values. Call Run next.
func Open(a *agent.Agent, snapshotPath string, log *journal.Journal) *Store {
	s := &Store{agent: a, link: a.ForValues(), log: log, openedAt: time.Now(), usable: newLatch(), current: newLatch()}
	var t valuetable.Table
	if snapshotPath != "" {
		s.disk = newDisk(snapshotPath+suffix, a.Name(), log, func() valuetable.Table { return s.state.Load().table })
		t, s.hadFile = s.disk.load(s.link.FormerName, s.link.IsClone)
	}
	s.state.Store(newState(t))
	if s.hadFile && s.link.FormerName != "" {
		s.disk.save() // the next start no longer knows the former name
	}
	s.link.Serve(s.reply)
	return s
}

// Run keeps scripts, which may be nil, and the file current. Call it again after a reload.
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

// encode returns v as JSON with sorted keys. HTML characters would take six bytes each if they were
// escaped.
func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // no type of this package fails
	return bytes.TrimSpace(b.Bytes())
}

func checksum(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:12]
}

// update replaces the table by the result of change, and starts to save and apply it.
func (s *Store) update(change func(valuetable.Table) (valuetable.Table, error)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	old := s.state.Load()
	t, err := change(old.table)
	if err != nil || t.Equal(old.table) {
		return err
	}
	s.state.Store(newState(t))
	close(old.replaced)
	s.disk.save()
	for _, name := range valuetable.Changed(old.table, t) {
		s.log.Printf(journal.Info, component, "Value %s is now %q, set by member %q", name, t.Entries[name].Text, t.Entries[name].By)
	}
	s.applyScripts()
	return nil
}

func (s *Store) applyScripts() {
	if scripts := s.scripts.Load(); scripts != nil && s.usable.isSet() {
		(*scripts).Apply(func(name string) string { return s.state.Load().values[name].Value })
	}
}

func (s *Store) setUsable() {
	s.usable.set()
	s.applyScripts()
}

func (s *Store) setCurrent() {
	s.current.set()
	s.setUsable()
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

// Write sets a value on all members, or deletes it if text is empty. After an error, nothing has
// changed.
func (s *Store) Write(ctx context.Context, name, text string) (valuetable.Result, error) {
	if err := valuetable.Check(name, text); err != nil {
		return valuetable.Result{}, err
	}
	// The stamp must exceed those of earlier writes that this agent has missed.
	if err := s.catchUp(ctx); err != nil {
		return valuetable.Result{}, fmt.Errorf("the value was not changed: %w", err)
	}
	err := s.update(func(t valuetable.Table) (valuetable.Table, error) {
		return t.Write(name, text, s.agent.Name(), time.Now())
	})
	if err != nil {
		return valuetable.Result{}, err
	}
	s.follow()
	r := s.spread(context.WithoutCancel(ctx))
	r.Replaced = s.state.Load().values[name].Value != text
	return r, nil
}

// Status is the state of a Store.
type Status struct {
	InUse, IsUsable bool
	Values          int // the number of names that are set
	// Path is that of the file. It is empty if the agent has no snapshot.
	Path string
	// SaveErr is why the file lacks the latest table.
	SaveErr error
	// Damaged is the path at which a damaged file has been kept at the start, or empty.
	Damaged string
}

// Status returns the state of s. It does not wait for the disk, and sends nothing.
func (s *Store) Status() Status {
	status := Status{InUse: s.readyBy.Load() != nil, IsUsable: s.usable.isSet(), Values: len(s.state.Load().values)}
	if d := s.disk; d != nil {
		status.Path, status.SaveErr, status.Damaged = d.writer.Path, d.trouble(), d.damaged
	}
	return status
}

// CheckName returns an error unless a value can have this name.
func CheckName(name string) error { return valuetable.Check(name, "") }
