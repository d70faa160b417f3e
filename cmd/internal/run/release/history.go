package release

import (
	"cmp"
	"slices"
)

const (
	// HistoryMax is the number of wanted versions that a server remembers, with the current one.
	HistoryMax = 10
	// signerBytesMax limits the name of a signer in a history or a notice, so that a status fits
	// into a reply.
	signerBytesMax = 128
)

// Wanted describes a version that is or was wanted. It is not signed, so it only informs operators
// and tells a rollback from other releases. The names of its fields are on the wire.
type Wanted struct {
	Version, Signer string
	Millis          int64 // of the stamp
	Released        int64 // see Record
}

// MergeHistories returns the latest HistoryMax valid entries, latest first. A version that was
// released several times in a row has one entry, so that a nightly job does not push the others
// out.
func MergeHistories(histories ...[]Wanted) []Wanted {
	// Most entries of Earlier are empty, and CheckVersion would format an error for each.
	isInvalid := func(w Wanted) bool { return w.Version == "" || CheckVersion(w.Version) != nil }
	all := slices.DeleteFunc(slices.Concat(histories...), isInvalid)
	slices.SortStableFunc(all, func(a, b Wanted) int { return cmp.Compare(b.Millis, a.Millis) })
	all = slices.CompactFunc(all, func(a, b Wanted) bool { return a.Version == b.Version || a.Millis == b.Millis })
	for i := range all {
		all[i].Signer = truncateSigner(all[i].Signer)
	}
	return all[:min(len(all), HistoryMax)]
}

func truncateSigner(name string) string { return name[:min(len(name), signerBytesMax)] }

// Earlier holds the wanted versions before a record, latest first, and then zero values. As an
// array, it keeps State comparable.
type Earlier [HistoryMax - 1]Wanted

// History returns the wanted versions that the server remembers, latest first.
func (s State) History() []Wanted { return s.HistoryWith(nil) }

// HistoryWith is like History, but adds those entries that precede the record.
func (s State) HistoryWith(entries []Wanted) []Wanted {
	if s.Record == nil {
		return nil
	}
	isLater := func(w Wanted) bool { return w.Millis >= s.Record.Stamp.Millis }
	record := Wanted{Version: s.Record.Version, Signer: s.Record.Signer, Millis: s.Record.Stamp.Millis, Released: s.Record.Released}
	return MergeHistories([]Wanted{record}, slices.DeleteFunc(slices.Concat(s.Earlier[:], entries), isLater))
}

// Remember adds the entries that precede the record to s.Earlier.
func (s *State) Remember(entries []Wanted) {
	history := s.HistoryWith(entries)
	s.Earlier = Earlier{}
	copy(s.Earlier[:], history[min(1, len(history)):])
	s.confirmBuild()
}
