// Package valuetable holds the values that all members share, and the rules for merging them. It
// has no clock and does no I/O.
//
// Its API is not stable.
package valuetable

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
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
	// The last release drops these fields when it passes an entry on.
	User string `json:"user,omitempty"` // the name of a token or of a local account
	Time int64  `json:"time,omitempty"` // seconds since 1970, by the writer's clock
	Was  string `json:"was,omitempty"`  // the last other text that the writer knew
}

func (e Entry) compare(other Entry) int {
	return cmp.Or(cmp.Compare(e.Stamp, other.Stamp), cmp.Compare(e.By, other.By), cmp.Compare(e.Text, other.Text),
		cmp.Compare(e.Time, other.Time), cmp.Compare(e.User, other.User), cmp.Compare(e.Was, other.Was))
}

// Table is an immutable set of entries. The zero value is empty.
type Table struct {
	Origin Origin `json:"origin,omitempty"`
	// Born is the stamp of the first write. It is 0 in a table of the last release.
	Born int64 `json:"born,omitempty"`
	// Floor stands for the deletions that are no longer listed: a name without an entry counts as
	// deleted at this stamp.
	Floor   int64            `json:"floor,omitempty"`
	Entries map[string]Entry `json:"entries,omitempty"`
}

// Equal reports whether both tables have the same content.
func (t Table) Equal(other Table) bool {
	return t.Born == other.Born && t.Floor == other.Floor && slices.Equal(t.Origin, other.Origin) && maps.Equal(t.Entries, other.Entries)
}

// Sum returns a hash of the content. It is 0 only for an empty table.
func (t Table) Sum() uint64 {
	if t.Equal(Table{}) {
		return 0
	}
	h := sha256.New()
	b := binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(nil, t.Born), t.Floor), int64(len(t.Origin)))
	for _, hash := range t.Origin {
		b = binary.BigEndian.AppendUint32(b, hash)
	}
	for _, name := range slices.Sorted(maps.Keys(t.Entries)) {
		e := t.Entries[name]
		b = binary.AppendVarint(binary.AppendVarint(b, e.Stamp), e.Time)
		for _, text := range [...]string{name, e.Text, e.By, e.User, e.Was} {
			b = append(binary.AppendVarint(b, int64(len(text))), text...)
		}
		h.Write(b)
		b = b[:0]
	}
	h.Write(b)
	return binary.BigEndian.Uint64(h.Sum(nil)) | 1
}

// Latest returns the highest stamp.
func (t Table) Latest() int64 {
	latest := t.Floor
	for _, e := range t.Entries { //order-free: a maximum
		latest = max(latest, e.Stamp)
	}
	return latest
}

// Merge returns the later write for each name.
func Merge(a, b Table) Table {
	if a.Born != b.Born && a.Born != 0 && b.Born != 0 {
		if cmp.Or(cmp.Compare(a.Floor, b.Floor), cmp.Compare(len(a.Entries), len(b.Entries)), cmp.Compare(b.Born, a.Born)) < 0 {
			a, b = b, a
		}
		b = b.liftedOver(a)
	}
	merged := Table{Origin: a.Origin.union(b.Origin), Born: cmp.Or(a.Born, b.Born), Floor: max(a.Floor, b.Floor), Entries: make(map[string]Entry)}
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

// liftedOver returns t as a part of a table that was begun apart from it. Neither floor stands for a
// deletion of the other's names, and members that have not merged yet still apply that of larger.
func (t Table) liftedOver(larger Table) Table {
	lifted := Table{Origin: t.Origin, Entries: maps.Clone(t.Entries)}
	for name, e := range t.Entries { //order-free: each name is decided by itself
		if _, isListed := larger.Entries[name]; !isListed && e.Text != "" {
			e.Stamp = max(e.Stamp, min(larger.Floor+1, stampMax))
			lifted.Entries[name] = e
		}
	}
	return lifted
}

// Changed returns the sorted names whose text differs between two tables.
func Changed(a, b Table) []string {
	names := slices.Concat(slices.Sorted(maps.Keys(a.Entries)), slices.Sorted(maps.Keys(b.Entries)))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return a.Entries[name].Text == b.Entries[name].Text })
}

// Write returns a table in which the names have the texts. The write is later than all that t
// contains, whatever now is. An empty text deletes a name.
//
// All names get one stamp, so two writes to the same names are never mixed.
func (t Table) Write(texts map[string]string, by, user string, now time.Time) (Table, error) {
	// A clock in the far future must leave room for later stamps.
	stamp := max(min(now.UnixMilli(), stampMax/2), t.Latest()+1)
	next := Table{Origin: t.Origin, Born: cmp.Or(t.Born, stamp), Floor: t.Floor, Entries: map[string]Entry{}}
	maps.Copy(next.Entries, t.Entries)
	for name, text := range texts { //order-free: each name is set by itself
		old := t.Entries[name]
		// JSON would change invalid bytes on the way, and members would then differ forever.
		e := Entry{text, stamp, strings.ToValidUTF8(by, "\uFFFD"), strings.ToValidUTF8(user, "\uFFFD"), max(now.UnixMilli()/1000, 1), old.Text}
		if text == old.Text { // a script that is run twice must not use up the undo
			e.Was = old.Was
		}
		next.Entries[name] = e
	}
	if n := len(next.Values()); n > ValuesMax && n > len(t.Values()) {
		return t, ErrFull
	}
	next.dropOldDeletions()
	if err := next.Check(); err != nil {
		return t, err
	}
	return next, nil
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
		if err := cmp.Or(Check(name, e.Text), Check(name, e.Was)); err != nil {
			return err
		}
		if !isValid(e.Stamp) {
			return fmt.Errorf("the stamp of %s is out of range", name)
		}
	}
	if !isValid(t.Floor) || !slices.IsSorted(t.Origin) {
		return errors.New("the floor or the origin is invalid")
	}
	return nil
}

// Check returns an error unless name can have the text.
func Check(name, text string) error {
	unprintable := strings.IndexFunc(text, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) })
	switch {
	case !isName(name):
		return fmt.Errorf("invalid name %.80q: want a letter or digit followed by up to %d letters, digits, dots, dashes or underscores",
			name, NameBytesMax-1)
	case len(text) > TextBytesMax:
		return fmt.Errorf("%w, but this one is %d", ErrTooLong, len(text))
	case !utf8.ValidString(text):
		return errors.New("a value must be UTF-8 text")
	case unprintable >= 0:
		r, _ := utf8.DecodeRuneInString(text[unprintable:])
		return fmt.Errorf("a value must be one line without control characters, but this one has %q", r)
	}
	return nil
}

// Trim removes byte order marks, line ends and other invisible characters from the ends of a text
// that a person has entered. It keeps plain spaces.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool {
		return (r != ' ' && unicode.IsSpace(r)) || strings.ContainsRune("\ufeff\u200b\u200e\u200f\u2060", r)
	})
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
