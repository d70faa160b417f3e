package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"serf/agent/internal/logtext"
	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/membership"
)

// TagFilter derives the tags that a member announces from those that have been set. Package check
// implements it. No method may modify its argument, and only Open may block.
type TagFilter interface {
	// Open is called by [Start] with the advertised address and the first tags, before any contact
	// with other members.
	Open(addr netip.Addr, tags map[string]string)
	// Validate returns an error if the application may not set these tags.
	Validate(tags map[string]string) error
	// Apply returns the tags to announce. It is called after Open, for each change of the tags and
	// by [Agent.RefreshTags]. If a change fails, it is called again with the previous tags.
	Apply(tags map[string]string) map[string]string
}

// tags keeps the tags that have been set, and the tags file.
type tags struct {
	protocol uint8       // Serf's protocol version
	file     file.Writer // Path is empty without a tags file
	filter   TagFilter   // nil: none
	// stored has the tags before the filter, which are the content of file. After open, only
	// announce replaces them. The map is shared, and must not be modified.
	stored atomic.Pointer[map[string]string]
	drains map[string]string // see recordDrains
}

// open returns the tags to announce at the start.
func (t *tags) open(cfg *Config) (map[string]string, error) {
	t.protocol = cfg.Cluster.ProtocolVersion
	t.file.Path = cfg.TagsFile
	logtext.Writes(&t.file, cfg.Log, "the tags file")
	t.file.Content = func() []byte { return encodeTags(*t.stored.Load()) }
	tags, err := readTags(cfg)
	if err != nil {
		return nil, err
	}
	tags = t.restoreDrains(maps.Clone(tags), cfg.Cluster.Recovered)
	t.stored.Store(&tags)
	if t.protocol >= membership.ProtocolWithTags && cfg.TagFilter != nil {
		t.filter = cfg.TagFilter
		t.filter.Open(cfg.Cluster.Swim.Advertise.Addr(), tags)
	}
	return t.announced(tags), nil
}

// announced returns what other members see of tags.
func (t *tags) announced(tags map[string]string) map[string]string {
	if t.filter == nil {
		return tags
	}
	return orEmpty(t.filter.Apply(tags))
}

// announce makes tags the current ones. Only the event loop calls it.
func (t *tags) announce(l *loop, now time.Time, tok membership.Token, tags map[string]string) error {
	if t.tooLong(tags) { // the filter may omit some only for a while
		return membership.ErrTagsTooLong
	}
	if err := l.cluster.SetTags(now, tok, t.announced(tags)); err != nil {
		// The filter has seen tags that were not accepted. TagFilter.Apply promises another call
		// with the previous ones, so this call matters although its result is not used.
		t.announced(*t.stored.Load())
		return err
	}
	t.stored.Store(&tags)
	return nil
}

func (t *tags) tooLong(tags map[string]string) bool {
	return len(membership.AppendTags(nil, t.protocol, tags)) > membership.TagsBytesMax
}

// check returns an error if the filter rejects set, or if set alone exceeds the maximum size. RPC
// clients may send megabytes, which would delay the event loop.
func (t *tags) check(set map[string]string) error {
	if t.tooLong(set) {
		return membership.ErrTagsTooLong
	}
	if t.filter != nil {
		if err := t.filter.Validate(set); err != nil {
			return &publicError{err, ErrReservedTag}
		}
	}
	return nil
}

// Tags returns a copy of the tags of this member as they have been set. [Agent.View] has them as
// they are announced: see [Config.TagFilter]. With protocol version 2, it returns only "role".
func (a *Agent) Tags() map[string]string {
	if a.tags.filter == nil {
		return maps.Clone(a.View().Local.Tags)
	}
	return maps.Clone(*a.tags.stored.Load())
}

// RefreshTags applies [Config.TagFilter] again and announces the result if it has changed. It does
// not wait for the broadcast, and does not write the tags file.
func (a *Agent) RefreshTags(ctx context.Context) error {
	_, err := a.do(ctx, command{run: func(l *loop, now time.Time) error {
		l.token++ // no command waits for it
		return a.tags.announce(l, now, l.token, *a.tags.stored.Load())
	}})
	return err
}

// SetTags replaces the tags of this member and returns when the change has been broadcast. If the
// tags are too large, it returns [ErrTagsTooLong] and changes nothing.
func (a *Agent) SetTags(ctx context.Context, tags map[string]string) error {
	if err := a.tags.check(tags); err != nil {
		return err
	}
	tags = maps.Clone(tags)
	return a.changeTags(ctx, nil, func(map[string]string) map[string]string { return tags })
}

// UpdateTags deletes the tags in remove, then sets those in set. It returns when the change has
// been broadcast. If the tags are too large, it returns [ErrTagsTooLong] and changes nothing.
func (a *Agent) UpdateTags(ctx context.Context, set map[string]string, remove []string) error {
	return a.updateTags(ctx, set, remove, nil)
}

func (a *Agent) updateTags(ctx context.Context, set map[string]string, remove []string, byClient map[string]string) error {
	if err := a.tags.check(set); err != nil {
		return err
	}
	if len(set) == 0 {
		if err := a.tags.check(a.derivedOnly(remove)); err != nil {
			return err
		}
	}
	set, remove = maps.Clone(set), slices.Clone(remove)
	return a.changeTags(ctx, maps.Clone(byClient), func(tags map[string]string) map[string]string {
		for _, name := range remove {
			delete(tags, name)
		}
		maps.Copy(tags, set)
		return tags
	})
}

// derivedOnly returns the announced tags among names, unless one of names has been set. To delete
// only those would succeed without an effect.
func (a *Agent) derivedOnly(names []string) map[string]string {
	announced, stored, derived := a.View().Local.Tags, a.Tags(), make(map[string]string)
	for _, name := range names {
		if _, isSet := stored[name]; isSet {
			return nil
		}
		if value, ok := announced[name]; ok {
			derived[name] = value
		}
	}
	return derived
}

// changeTags replaces the tags with the result of change, and waits for the broadcast and the tags
// file. If the caller gives up, the change may still be applied and written.
func (a *Agent) changeTags(ctx context.Context, byClient map[string]string, change func(tags map[string]string) map[string]string) error {
	written := make(chan *file.Write, 1)
	_, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		t := &l.agent.tags
		tags := orEmpty(change(maps.Clone(*t.stored.Load())))
		if err := t.announce(l, now, tok, tags); err != nil {
			return err
		}
		// The snapshot and the file are written from t.stored, so both follow announce.
		a.recordDrains(byClient)
		if t.file.Path != "" {
			written <- t.file.Update()
		}
		return nil
	}})
	// written is empty without a tags file, after a rejected change, and if the caller has given up
	// before the event loop got to the change.
	select {
	case w := <-written:
		if writeErr := w.Wait(); err == nil && writeErr != nil {
			return fmt.Errorf("agent: tags changed, but not saved: %w; the agent will keep retrying", writeErr)
		}
	default:
	}
	return err
}

// orEmpty returns tags, or an empty map for nil. HashiCorp Serf would pass nil on to its RPC
// clients, which expect a map.
func orEmpty(tags map[string]string) map[string]string {
	if tags == nil {
		return map[string]string{}
	}
	return tags
}

// readTags returns the tags in the file of cfg, or cfg.Cluster.Tags if there is no file.
func readTags(cfg *Config) (map[string]string, error) {
	if cfg.TagsFile == "" {
		return orEmpty(cfg.Cluster.Tags), nil
	}
	tags, _, err := file.ReadTags(cfg.TagsFile)
	if errors.Is(err, fs.ErrNotExist) { // the first change creates it
		return orEmpty(cfg.Cluster.Tags), nil
	}
	if err != nil {
		return nil, err
	}
	cfg.Log.Printf(journal.Info, "agent", "Restored %d tag(s) from %s", len(tags), cfg.TagsFile)
	return tags, nil
}

// encodeTags returns the content of a tags file.
func encodeTags(tags map[string]string) []byte {
	b, err := json.MarshalIndent(tags, "", "  ")
	if err != nil {
		panic(err) // cannot happen for strings
	}
	return b
}
