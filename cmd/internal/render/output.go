package render

import (
	"cmp"
	"io/fs"
	"maps"
	"time"

	"serf/agent/shared/file"
)

// output is the rendered file. It delays writes, so that a server that flaps does not cause a
// reload each time.
type output struct {
	file   *liveFile
	timing timing

	current    *page     // what the file has; nil at the start, and after a new template
	delivered  *page     // as current, but a new template does not reset it
	wasEdited  bool      // the last update found the text of another program
	wasWritten bool      // the last update had to write
	writtenAt  time.Time // of the last attempt
	comparedAt time.Time
	err        error // of the last attempt, unless the file is current

	rights *file.Rights // of the file when it last existed; nil if they are not known
}

// update writes p if that is due, and reports whether the file needs a reload.
func (o *output) update(now time.Time, p *page) (changed bool) {
	if !o.isDue(now, p) {
		return false
	}
	o.comparedAt = now
	o.wasEdited = o.delivered != nil && !o.file.contains(o.delivered.text)
	changed = o.wasEdited // the other program may have written the right text, but not reloaded it
	o.wasWritten = !o.file.contains(p.text)
	o.noteRights()
	o.err = o.file.set(contentOf(p), o.rights, newMode(p))
	if o.wasWritten {
		o.writtenAt = now
		o.noteRights()
		// An error can follow the replacement, when the directory is synced.
		changed = o.err == nil || o.file.contains(p.text)
	}
	if o.err == nil {
		o.current = p
	}
	if o.err == nil || changed {
		o.delivered = p
	}
	return changed
}

func (o *output) noteRights() { o.rights = cmp.Or(file.RightsOf(o.file.path), o.rights) }

// privateRights returns the rights of the file, or nil if they are not known or all users can read
// it.
func (o *output) privateRights() *file.Rights {
	if o.rights == nil || o.rights.IsPublic() {
		return nil
	}
	return o.rights
}

// newMode returns the mode of a new file. The program that reads it often runs as another user, so
// only a text that may have a secret starts as private.
func newMode(p *page) fs.FileMode {
	if p.mayHaveSecret {
		return 0o600
	}
	return 0o644
}

func (o *output) isDue(now time.Time, p *page) bool {
	age := now.Sub(o.writtenAt)
	switch {
	case age < o.timing.removal:
		return false
	case o.current == nil || o.err != nil:
		return true
	case p == o.current:
		// Another program may have changed or removed the file.
		return now.Sub(o.comparedAt) >= o.timing.addition
	case age >= o.timing.addition:
		return true
	}
	return p.removes(o.current) || p.relieves(o.current) || !maps.Equal(p.asked, o.current.asked)
}
