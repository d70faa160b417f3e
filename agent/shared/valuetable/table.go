// Package valuetable holds the values that all members share, and the rules for merging them. It
// has no clock and does no I/O.
//
// Its API is not stable.
package valuetable

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Limits of a write. A merge ignores ValuesMax and DeletedMax, because members could otherwise
// never agree.
const (
	NameBytesMax = 64
	TextBytesMax = 512
	ValuesMax    = 256
	DeletedMax   = 256

	stampMax = 1<<53 - 1 // the largest integer that all JSON readers keep exactly
)

// Errors of a write that exceeds a limit.
var (
	ErrTooLong = fmt.Errorf("a value can be at most %d bytes", TextBytesMax)
	ErrFull    = fmt.Errorf("a cluster can have at most %d values; delete one first", ValuesMax)
)

// Entry is the latest write to a name. An empty Text records a deletion.
type Entry struct {
	Text  string `json:"value,omitempty"`
	Stamp int64  `json:"stamp"` // milliseconds since 1970, or more
	By    string `json:"by"`
}

func (e Entry) compare(other Entry) int {
	return cmp.Or(cmp.Compare(e.Stamp, other.Stamp), cmp.Compare(e.By, other.By), cmp.Compare(e.Text, other.Text))
}

// Table is an immutable set of entries. The zero value is empty.
type Table struct {
	// Floor stands for the deletions that are no longer listed: a name without an entry counts as
	// deleted at this stamp.
	Floor   int64            `json:"floor,omitempty"`
	Entries map[string]Entry `json:"entries,omitempty"`
}

// Equal reports whether both tables have the same content.
func (t Table) Equal(other Table) bool {
	return t.Floor == other.Floor && maps.Equal(t.Entries, other.Entries)
}

// Merge returns the later write for each name.
func Merge(a, b Table) Table {
	merged := Table{Floor: max(a.Floor, b.Floor), Entries: make(map[string]Entry)}
	for _, pair := range [][2]Table{{a, b}, {b, a}} {
		for name, e := range pair[0].Entries { //order-free: each name is decided by itself
			other, isListed := pair[1].Entries[name]
			if isListed && e.compare(other) >= 0 || !isListed && e.Stamp > pair[1].Floor {
				merged.Entries[name] = e
			}
		}
	}
	return merged
}

// Changed returns the sorted names whose text differs between two tables.
func Changed(a, b Table) []string {
	names := slices.Concat(slices.Sorted(maps.Keys(a.Entries)), slices.Sorted(maps.Keys(b.Entries)))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return a.Entries[name].Text == b.Entries[name].Text })
}

// Write returns a table in which name has the text. The write is later than all that t contains,
// whatever now is. An empty text deletes the name.
func (t Table) Write(name, text, by string, now time.Time) (Table, error) {
	if err := Check(name, text); err != nil {
		return t, err
	}
	// A clock in the far future must leave room for later stamps.
	stamp, values := max(min(now.UnixMilli(), stampMax/2), t.Floor+1), 0
	for _, e := range t.Entries { //order-free: a maximum and a count
		stamp = max(stamp, e.Stamp+1)
		if e.Text != "" {
			values++
		}
	}
	if text != "" && t.Entries[name].Text == "" && values >= ValuesMax {
		return t, ErrFull
	}
	next := Table{Floor: t.Floor, Entries: map[string]Entry{}}
	maps.Copy(next.Entries, t.Entries)
	// JSON would change invalid bytes on the way, and members would then differ forever.
	next.Entries[name] = Entry{Text: text, Stamp: stamp, By: strings.ToValidUTF8(by, "\uFFFD")}
	next.dropOldDeletions()
	return next, next.Check()
}

// dropOldDeletions replaces all but the latest DeletedMax deletions by the floor.
func (t *Table) dropOldDeletions() {
	var stamps []int64
	for _, e := range t.Entries { //order-free: sorted below
		if e.Text == "" {
			stamps = append(stamps, e.Stamp)
		}
	}
	if len(stamps) > DeletedMax {
		slices.Sort(stamps)
		t.Floor = max(t.Floor, stamps[len(stamps)-DeletedMax-1])
		maps.DeleteFunc(t.Entries, func(_ string, e Entry) bool { return e.Text == "" && e.Stamp <= t.Floor })
	}
}

// Check returns an error if a table from a file or a member is invalid.
func (t Table) Check() error {
	isValid := func(stamp int64) bool { return 0 <= stamp && stamp <= stampMax }
	for name, e := range t.Entries { //order-free: any error will do
		if err := Check(name, e.Text); err != nil {
			return err
		}
		if !isValid(e.Stamp) {
			return fmt.Errorf("the stamp of %s is out of range", name)
		}
	}
	if !isValid(t.Floor) {
		return errors.New("the floor is out of range")
	}
	return nil
}

// Check returns an error unless name can have the text.
func Check(name, text string) error {
	isUnprintable := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) }
	switch {
	case !isName(name):
		return fmt.Errorf("invalid name %.80q: want a letter or digit followed by up to %d letters, digits, dots, dashes or underscores",
			name, NameBytesMax-1)
	case len(text) > TextBytesMax:
		return fmt.Errorf("%w, but this one is %d", ErrTooLong, len(text))
	case !utf8.ValidString(text) || strings.ContainsFunc(text, isUnprintable):
		return errors.New("a value must be one line of UTF-8 text without control characters")
	}
	return nil
}

func isName(name string) bool {
	for i, r := range name {
		isAlphanumeric := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9')
		if !isAlphanumeric && (i == 0 || !strings.ContainsRune(".-_", r)) {
			return false
		}
	}
	return name != "" && len(name) <= NameBytesMax
}
