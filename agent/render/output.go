package render

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"serf/agent/file"
	"serf/agent/journal"
)

// output is the rendered file. It delays writes, so that a server that flaps does not cause a
// reload each time.
type output struct {
	path   string
	timing timing
	umask  fs.FileMode // of the process

	current    *page     // what the file has; nil at the start, and after a new template
	delivered  *page     // as current, but a new template does not reset it
	wasEdited  bool      // the last update found the text of another program
	wasWritten bool      // the last update had to write
	writtenAt  time.Time // of the last attempt
	comparedAt time.Time
	err        error // of the last attempt, unless the file is current

	seen     fs.FileInfo // the file when it last existed; nil if it never has
	exposure error       // the last update let more users read the file
}

// update writes p if that is due, and reports whether the file needs a reload.
func (o *output) update(now time.Time, p *page) (changed bool) {
	if !o.isDue(now, p) {
		return false
	}
	o.comparedAt, o.err = now, nil
	o.wasEdited = o.delivered != nil && !o.contains(o.delivered.text)
	changed = o.wasEdited // the other program may have written the right text, but not reloaded it
	o.wasWritten = !o.contains(p.text)
	existed := o.stat()
	o.exposure = nil
	if o.wasWritten {
		old := o.seen
		o.writtenAt = now
		o.err = file.ReplaceWithMode(o.path, p.text, o.newMode(p))
		if o.stat() && old != nil {
			o.exposure = exposure(o.path, old.Mode().Perm(), o.seen.Mode().Perm(), existed)
		}
		// An error can follow the replacement, when the directory is synced.
		changed = o.err == nil || o.contains(p.text)
	}
	if o.err == nil {
		o.current = p
	}
	if o.err == nil || changed {
		o.delivered = p
	}
	return changed
}

// stat updates o.seen, and reports whether the file exists.
func (o *output) stat() bool {
	info, err := os.Stat(o.path)
	if err == nil {
		o.seen = info
	}
	return err == nil
}

// exposure returns a warning if the mode of the file at path lets more users read it than before.
//
// Suppose that root has created a private file for a text with secrets, but the command runs as
// another user. That user may replace the file, but the result has the mode of a new one.
func exposure(path string, before, after fs.FileMode, existed bool) error {
	const readByOthers = 0o044
	if after&^before&readByOthers == 0 {
		return nil
	}
	cause := "it was removed"
	if existed {
		cause = "this user could neither write it nor keep its owner"
	}
	absolute, _ := filepath.Abs(path)
	return fmt.Errorf("%s now has the mode %04o instead of %04o, because %s; "+
		"if it contains secrets, run chmod %o %s, and check that the program that needs it can still read it",
		path, after, before, cause, before|0o600, journal.ShellWord(cmp.Or(absolute, path)))
}

// newMode returns the mode of a new file. The program that reads it often runs as another user, so
// the umask applies only to a text that may have a secret.
func (o *output) newMode(p *page) fs.FileMode {
	if p.mayHaveSecret {
		return 0o644 &^ o.umask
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
	}
	return age >= o.timing.addition || p.removes(o.current) || p.relieves(o.current)
}

func (o *output) contains(text []byte) bool {
	content, err := file.Read(o.path, textBytesMax)
	return err == nil && bytes.Equal(content, text)
}
