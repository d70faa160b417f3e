package values

import (
	"slices"
	"time"

	"serf/membership/internal/env"
)

// saveTimeout is how long a reply or a confirmation waits for the local disk.
const saveTimeout = 4 * time.Second

// disk holds what the driver has reported about its file, and what waits for the next report. The
// numbers are those of Replica.Version. A table contains all changes of the earlier versions.
type disk struct {
	canSave bool
	saved   uint64 // the latest version that is known to be in the file
	tried   uint64 // the latest version whose save has ended, even with an error; at least saved
	waits   []diskWait
}

// diskWait waits until the save of a version has ended.
type diskWait struct {
	version  uint64
	deadline int64
	done     func(now time.Time, isSaved bool)
}

// has reports whether a version survives a power cut.
func (d *disk) has(version uint64) bool { return d.canSave && d.saved >= version }

func (d *disk) isSaving(version uint64) bool { return d.canSave && d.tried < version }

// await calls w.done when the save has ended, which may be immediately, or at w.deadline.
func (d *disk) await(now time.Time, w diskWait) {
	if !d.isSaving(w.version) {
		w.done(now, d.has(w.version))
		return
	}
	d.waits = append(d.waits, w)
}

func (d *disk) noteSave(version uint64, isSaved bool) {
	d.tried = max(d.tried, version)
	if isSaved {
		d.saved = max(d.saved, version)
	}
}

// endWaits ends the waits whose save has ended or whose deadline has passed.
func (d *disk) endWaits(now time.Time, at int64) {
	// The list is replaced first, because done can begin another wait.
	waits := d.waits
	hasEnded := func(w diskWait) bool { return !d.isSaving(w.version) || w.deadline <= at }
	d.waits = slices.DeleteFunc(slices.Clone(waits), hasEnded)
	for _, w := range waits {
		if hasEnded(w) {
			w.done(now, d.has(w.version))
		}
	}
}

func (d *disk) deadline() int64 {
	deadline := int64(env.Never)
	for _, w := range d.waits {
		deadline = min(deadline, w.deadline)
	}
	return deadline
}
