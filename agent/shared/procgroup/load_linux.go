package procgroup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// interpretersMax is the length of a chain of interpreters that all versions of Linux follow.
const interpretersMax = 4

// loadInChild changes cmd so that env starts first, and then becomes the program. It returns the
// error that the start would have if a file is missing or is not executable.
//
// Go starts a process with vfork, so the whole agent can stall while exec waits for a slow or hung
// disk. A shell in place of env would drop variables with names such as app.port.
//
// If Linux does not know the format of a file, env passes the file to a shell, and an empty check
// would pass. cmd therefore stays as it is unless the format is certain.
func loadInChild(cmd *exec.Cmd) error {
	// env takes a word with = for a variable, and searches PATH for a word without a slash.
	if strings.Contains(cmd.Path, "=") || !strings.Contains(cmd.Path, "/") || !canUseEnv() {
		return nil
	}
	isKnown, err := hasKnownFormat(cmd.Path, 0)
	if errno, failed := errors.AsType[syscall.Errno](err); failed {
		err = startError(cmd.Path, errno)
		if errno != syscall.ENOENT {
			return err
		}
		// "No such file" alone misleads if the script exists, and its interpreter does not.
		if cause := checkFirstLine(readHead(cmd.Path)); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
		return err
	}
	if isKnown {
		cmd.Path, cmd.Args = envPath, append([]string{envPath, "--", cmd.Path}, cmd.Args[1:]...)
	}
	return nil
}

// hasKnownFormat reports whether the file at path is a binary for this processor, or a script whose
// chain of interpreters ends with one. depth is the position of the file in such a chain.
func hasKnownFormat(path string, depth int) (bool, error) {
	info, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	if !info.Mode().IsRegular() {
		return false, syscall.EACCES // as from exec; opening a pipe would block
	}
	// Each test alone would refuse a permitted program: before Linux 5.8, LookPath ignores ACLs,
	// and Access always ignores capabilities.
	if _, err := exec.LookPath(path); errors.Is(err, fs.ErrPermission) && unix.Access(path, unix.X_OK) != nil {
		return false, syscall.EACCES
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		// A program can run without being readable, and a shell could not read it either.
		return depth == 0, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	head := make([]byte, headBytes) // Linux also fills the rest with zeros
	if _, err := f.ReadAt(head, 0); err != nil && err != io.EOF {
		return false, err
	}
	if interpreter := interpreterOf(head); interpreter != "" && depth < interpretersMax {
		return hasKnownFormat(interpreter, depth+1)
	}
	return isNativeBinary(f, head), nil
}

// interpreterOf returns the program that Linux finds after "#!" in head, or "".
func interpreterOf(head []byte) string {
	line, isScript := bytes.CutPrefix(head[:min(len(head), headBytes-1)], []byte("#!"))
	line = bytes.TrimLeft(line, " \t")
	end := bytes.IndexAny(line, " \t\n\x00")
	if !isScript || end < 0 { // Linux rejects a truncated path
		return ""
	}
	return string(line[:end])
}

// elfLayout has the offsets and sizes, in bytes, that differ between ELF files with 32 and 64 bits.
// The table lists the segments of the program.
type elfLayout struct {
	word                           int // size of an offset or a length
	tableAt, entrySizeAt, countAt  int // in the head of the file
	entrySize, segmentAt, lengthAt int // of an entry of the table, and in it
}

// elfLayouts has the layouts by the class in the fifth byte of the file.
var elfLayouts = [...]elfLayout{
	1: {word: 4, tableAt: 28, entrySizeAt: 42, countAt: 44, entrySize: 32, segmentAt: 4, lengthAt: 16},
	2: {word: 8, tableAt: 32, entrySizeAt: 54, countAt: 56, entrySize: 56, segmentAt: 8, lengthAt: 32},
}

// isNativeBinary reports whether f, which begins with head, is a program for the same processor as
// env, and passes the tests by which Linux recognises the format. Package debug/elf accepts more
// than Linux does, and would enlarge the agent.
func isNativeBinary(f io.ReaderAt, head []byte) bool {
	const (
		classAt, identityEnd, typeAt, machineAt, machineEnd = 4, 6, 16, 18, 20
		executable, shared, loaderSegment                   = 2, 3, 3
		tableBytesMax                                       = 4096
	)
	env := readHead(envPath)
	if interpreter := interpreterOf(env); interpreter != "" {
		// In images of AlmaLinux, env is a script for one binary that has all of coreutils.
		env = readHead(interpreter)
	}
	isLikeEnv := len(env) == headBytes && bytes.HasPrefix(env, []byte("\x7fELF")) &&
		bytes.Equal(head[:identityEnd], env[:identityEnd]) && bytes.Equal(head[machineAt:machineEnd], env[machineAt:machineEnd])
	if !isLikeEnv || int(head[classAt]) >= len(elfLayouts) {
		return false
	}
	l := elfLayouts[head[classAt]]
	half := func(at int) int { return int(binary.NativeEndian.Uint16(head[at:])) }
	size := half(l.countAt) * l.entrySize
	isProgram := half(typeAt) == executable || half(typeAt) == shared
	if !isProgram || half(l.entrySizeAt) != l.entrySize || size == 0 || size > tableBytesMax {
		return false
	}
	table := make([]byte, size)
	if _, err := f.ReadAt(table, l.wordOf(head[l.tableAt:])); err != nil {
		return false
	}
	for ; len(table) > 0; table = table[l.entrySize:] {
		if binary.NativeEndian.Uint32(table) == loaderSegment {
			return isPathAt(f, l.wordOf(table[l.segmentAt:]), l.wordOf(table[l.lengthAt:]))
		}
	}
	return true
}

func (l elfLayout) wordOf(b []byte) int64 {
	if l.word == 4 {
		return int64(binary.NativeEndian.Uint32(b))
	}
	return int64(binary.NativeEndian.Uint64(b))
}

// isPathAt reports whether a segment of f has the length of a path, and ends with a zero.
func isPathAt(f io.ReaderAt, offset, length int64) bool {
	last := make([]byte, 1)
	_, err := f.ReadAt(last, offset+length-1)
	return err == nil && last[0] == 0 && length >= 2 && length <= syscall.PathMax
}
