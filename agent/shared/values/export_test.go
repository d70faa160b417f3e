package values

import (
	"cmp"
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

// WriteBehind makes a write with a clock that is behind, and begins to send it to the members.
func (s *Store) WriteBehind(texts map[string]string, user string, lag time.Duration) (err error) {
	stopped := s.cfg.InLoop(func(now time.Time, k *membership.ValueKeeper) {
		_, err = k.Write(now.Add(-lag), texts, user)
	})
	return cmp.Or(stopped, err)
}
