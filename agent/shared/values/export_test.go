package values

import (
	"time"

	"serf/agent/shared/file"
	"serf/membership"
)

var DecodeFile = decodeFile

func (s *Store) Writer() *file.Writer { return &s.disk.writer }

// WriteLocally makes a write with another clock, and confirms it with no member.
func (s *Store) WriteLocally(texts map[string]string, clock time.Time) error {
	return s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		t, _ := k.Replica().Table.Write(texts, "n", "", clock)
		k.Set(now, k.Replica().With(t))
	})
}
