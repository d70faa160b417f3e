package values

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/membership/valuetable"
)

const (
	// suffix follows the path of the snapshot. A file that the agent has written, but cannot use,
	// also gets ignoredSuffix.
	suffix        = ".values"
	ignoredSuffix = ".ignored"
	// header begins each file of this format.
	header = `{"serf_values":1,`
)

// stored is the content of the file.
type stored struct {
	Format int `json:"serf_values"`
	// Node is the member that has written the file. The snapshot cannot stand in for it, because an
	// image may lack the snapshot.
	Node string `json:"node"`
	// Sum is the checksum of the bytes of Table. A changed digit would still be valid JSON, and
	// would spread to all members.
	Sum   []byte          `json:"sum"`
	Table json.RawMessage `json:"table"`
}

// disk is the file of a Store. A nil disk saves nothing.
type disk struct {
	writer  file.Writer
	node    string
	log     *journal.Journal
	blocked error  // why the file must not be replaced; set by load
	damaged string // see Status.Damaged; set by load

	kept atomic.Pointer[valuetable.Table] // nil unless a table of keep has not been written yet

	mu    sync.Mutex
	last  *file.Write // nil: none since the start
	began time.Time   // of the write in progress
	err   error       // of the last write that has ended
}

func newDisk(path, node string, log *journal.Journal, table func() valuetable.Table,
	onRepair func()) *disk {
	d := &disk{node: validName(node), log: log}
	d.writer = file.Writer{Path: path, Failed: d.noteResult}
	d.writer.Repaired = func() {
		d.noteResult(nil)
		go onRepair() // the next write waits for this function
	}
	d.writer.Content = func() []byte {
		d.mu.Lock()
		d.began = time.Now()
		d.mu.Unlock()
		// A table that has yielded is in d.kept before its successor is the latest.
		latest := table()
		d.writeKept()
		return d.encode(latest)
	}
	return d
}

// writeKept writes the table of keep, if any. After an error, such as a full disk, the next write
// of the file tries again.
func (d *disk) writeKept() {
	kept := d.kept.Load()
	if kept == nil {
		return
	}
	if err := file.Replace(d.writer.Path+ignoredSuffix, d.encode(*kept)); err != nil {
		d.log.PrintfLimited("values kept", journal.Err, component,
			"Cannot set the values aside: %v", err)
		return
	}
	d.kept.CompareAndSwap(kept, nil)
}

func (d *disk) encode(table valuetable.Table) []byte {
	t := valuetable.Encode(table)
	return append(valuetable.Encode(stored{1, d.node, checksum(t), t}), '\n')
}

// keep makes the next write first set t aside.
func (d *disk) keep(t valuetable.Table) {
	if d != nil {
		d.kept.Store(&t)
	}
}

func checksum(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:12]
}

// validName returns the name of a member as JSON keeps it.
func validName(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// load returns the table in the file, and whether there is one for this member.
func (d *disk) load(formerName string, isClone bool) (_ valuetable.Table, found bool) {
	path := d.writer.Path
	content, err := readOwn(path)
	if errors.Is(err, fs.ErrNotExist) {
		return valuetable.Table{}, false
	}
	if err != nil {
		d.block(err)
		return valuetable.Table{}, false
	}
	node, t, err := decodeFile(content)
	isOfMember := node == d.node || (formerName != "" && node == validName(formerName))
	switch {
	case err != nil:
		d.damaged = d.setAside()
		d.log.Printf(journal.Err, component,
			"Ignoring a damaged file, saved as %q: %v", d.damaged, err)
	case isClone || !isOfMember:
		// An image that was made in staging must not bring its values to production.
		d.log.Printf(journal.Warn, component,
			"Ignoring a file that belongs to member %q, saved as %q", node, d.setAside())
	default:
		return t, true
	}
	return valuetable.Table{}, false
}

// readOwn returns the content of a file in this format, or what a crash has left of it.
func readOwn(path string) ([]byte, error) {
	errForeign := fmt.Errorf("%q is not a values file for this version of serf", path)
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errForeign // opening a pipe would block
	}
	content, err := file.Read(path, valuetable.BytesMax)
	if err == nil && !isOwn(string(content)) {
		return nil, errForeign
	}
	return content, err
}

// isOwn reports whether text is in this format, even if it is cut short or its start is damaged.
func isOwn(text string) bool {
	switch text = strings.TrimSuffix(text, "\n"); {
	case strings.HasPrefix(text, header),
		strings.HasPrefix(header, strings.TrimRight(text, "\x00")):
		return true
	case strings.HasPrefix(text, strings.TrimSuffix(header, "1,")):
		return false // a later format
	}
	// Sectors that were not written read as one of these bytes.
	return text[0] == 0 || text[0] == 0xff || strings.Contains(text, `,"table":`)
}

func decodeFile(content []byte) (node string, t valuetable.Table, err error) {
	var s stored
	if err := json.Unmarshal(content, &s); err != nil {
		return "", t, err
	}
	if !bytes.Equal(s.Sum, checksum(s.Table)) {
		return "", t, errors.New("the checksum is wrong")
	}
	if err := json.Unmarshal(s.Table, &t); err != nil {
		return "", t, err
	}
	return s.Node, t, t.Check()
}

// setAside renames the file, and returns where it is afterwards.
func (d *disk) setAside() string {
	path, err := file.Target(d.writer.Path)
	if err == nil {
		err = os.Rename(path, path+ignoredSuffix)
	}
	if err != nil {
		d.block(err)
		return d.writer.Path
	}
	return path + ignoredSuffix
}

func (d *disk) block(cause error) {
	d.blocked = fmt.Errorf("%w; move the file aside and restart the agent", cause)
	d.log.Printf(journal.Err, component, "Cannot save the values: %v", d.blocked)
}

func (d *disk) canSave() bool { return d != nil && d.blocked == nil }

// save starts to write the latest table, and returns nil if that is not possible. After an error,
// the writer tries again.
func (d *disk) save() *file.Write {
	if !d.canSave() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isWriting() {
		d.began = time.Now()
	}
	d.last = d.writer.Update()
	return d.last
}

// isWriting reports whether a write of save has not ended. The caller holds d.mu.
func (d *disk) isWriting() bool {
	if d.last == nil {
		return false
	}
	select {
	case <-d.last.Done():
		return false
	default:
		return true
	}
}

func (d *disk) noteResult(err error) {
	d.mu.Lock()
	d.err = err
	d.mu.Unlock()
	if err != nil {
		d.log.PrintfLimited("values file", journal.Err, component,
			"Cannot save the values: %v", err)
	}
}

// trouble returns why the file lacks the latest table, or nil.
func (d *disk) trouble() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isWriting() && time.Since(d.began) >= file.Patience {
		return file.ErrHangs
	}
	return cmp.Or(d.blocked, d.err)
}

func (d *disk) close() {
	if d != nil {
		d.writer.Close()
	}
}
