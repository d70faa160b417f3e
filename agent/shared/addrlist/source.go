// Package addrlist reads lists of join addresses from files and programs.
//
// Its API is not stable.
package addrlist

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"serf/agent/shared/diskwait"
	"serf/agent/shared/file"
	"serf/agent/shared/procgroup"
)

// bytesMax is the maximum size of a file, and of the output of a program. It is enough for 20,000
// long host names, because a list of all hosts must keep working while its cluster grows.
const bytesMax = 1 << 20

// Source is a file or a program that lists join addresses.
type Source struct {
	file    string // path; empty: a program
	command string
	program []string      // the words of command
	busy    chan struct{} // holds a value while a process of the program is left
}

// ParseSource returns the source in a join address of the form "file:PATH" or "exec:COMMAND". It
// returns false for other addresses, such as port 7946 of a host called "file".
func ParseSource(text string) (Source, bool) {
	kind, value, found := strings.Cut(text, ":")
	if _, err := strconv.ParseUint(value, 10, 16); !found || err == nil {
		return Source{}, false
	}
	switch kind {
	case "file":
		return Source{file: value}, true
	case "exec":
		return Source{command: value, program: procgroup.Words(value), busy: make(chan struct{}, 1)}, true
	}
	return Source{}, false
}

// Validate returns an error if the path or the command is missing in the address.
func (s Source) Validate() error {
	if s.file == "" && len(s.program) == 0 {
		return fmt.Errorf("missing path: want file:/path or exec:/path argument")
	}
	return nil
}

// Check returns an error if the file or the program does not exist now. If that is not known
// because of a hung disk, the error is diskwait.ErrHung.
func (s Source) Check() error {
	if err := s.Validate(); err != nil {
		return err
	}
	err, diskErr := diskwait.Look("source "+s.file+s.command, s.find)
	return cmp.Or(diskErr, err)
}

func (s Source) find() error {
	if s.file != "" {
		_, err := os.Stat(s.file)
		return err
	}
	_, err := exec.LookPath(s.program[0])
	return s.redactStartError(err)
}

// IsProgram reports whether s is a program.
func (s Source) IsProgram() bool { return s.file == "" }

// IsRegularFile reports whether s is a file that exists and can be read more than once.
func (s Source) IsRegularFile() bool {
	info, err := os.Stat(s.file)
	return err == nil && info.Mode().IsRegular()
}

// Entry is an address in a list.
type Entry struct {
	Addr string
	Line int // in the file, starting with 1; 0: from a program
}

// Read returns the addresses that s lists now. It returns an error if there are none. No error
// quotes the list, because it may be a file with secrets that is configured by mistake.
func (s Source) Read(ctx context.Context) ([]Entry, error) {
	if s.file == "" {
		return s.run(ctx, programTimeout)
	}
	// While the agent waits for a list, it neither repeats its other addresses nor exits.
	ctx, cancel := context.WithTimeoutCause(ctx, file.Patience, diskwait.ErrHung)
	defer cancel()
	content, err := diskwait.Do(ctx, "list "+s.file, func() ([]byte, error) { return file.ReadText(s.file, bytesMax) })
	if err != nil {
		return nil, err
	}
	var entries []Entry
	number := 0
	for line := range strings.Lines(string(content)) {
		number++
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		if line != "" {
			entries = append(entries, Entry{line, number})
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("%s contains no addresses; list one per line", s.file)
	}
	return entries, nil
}
