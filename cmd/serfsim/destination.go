package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/shared/file"
)

// This file writes to the paths that options name. A regular file is replaced in one step. Other
// destinations are written directly: as root, a rename would turn /dev/null into a regular file.

// leadsTo reports whether path is a name for the open file f.
func leadsTo(path string, f *os.File) bool {
	named, err := os.Stat(path)
	if err != nil {
		return false
	}
	open, err := f.Stat()
	return err == nil && os.SameFile(named, open)
}

// isDirect reports whether path is a device, a pipe, or a file that this process has inherited.
func isDirect(path string) bool {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return !info.IsDir()
	}
	// The link /dev/stdout can lead to a regular file, or nowhere if /proc is not mounted.
	target, _ := os.Readlink(path)
	isDescriptor := strings.HasPrefix(target, "/proc/self/fd/") || strings.HasPrefix(path, "/dev/fd/")
	return isDescriptor || leadsTo(path, os.Stdout) || leadsTo(path, os.Stderr)
}

// reportWriter returns where the command prints its results. If an option writes to the standard
// output, as in "-trace /dev/stdout | jq", the results must not get into that data.
func (p *program) reportWriter(c *cli.Context) io.Writer {
	if info, err := os.Stdout.Stat(); err == nil && info.Mode()&fs.ModeCharDevice != 0 {
		return p.stdout // no program reads from a terminal or from /dev/null
	}
	for _, flag := range []string{"out", "trace", "to"} {
		if leadsTo(c.String(flag), os.Stdout) {
			return p.stderr
		}
	}
	return p.stdout
}

// checkDestination returns an error if writeTo could not replace the file at path.
func checkDestination(path string) error {
	if isDirect(path) {
		return nil // to open and close a pipe would end the input of its reader
	}
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		return fmt.Errorf("directory %s does not exist", filepath.Dir(path))
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory; specify a file, such as %s", path, filepath.Join(path, "report.html"))
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".serfsim-*")
	if err != nil {
		return fmt.Errorf("cannot write to %s: %w", filepath.Dir(path), errors.Unwrap(err))
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// writeTo sends the output of write to the path of an option.
func (p *program) writeTo(option, path string, write func(io.Writer) error) error {
	switch {
	case leadsTo(path, os.Stdout):
		// Linux cannot open a socket again, and would give a regular file a second position.
		return write(p.stdout)
	case leadsTo(path, os.Stderr):
		return write(p.stderr)
	case !isDirect(path):
		return replace(option, path, write)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return fmt.Errorf("%s: %w", option, err)
	}
	return errors.Join(write(f), f.Close())
}

// replace replaces the file of an option by the output of write. After an error, the old file is
// unchanged.
func replace(option, path string, write func(io.Writer) error) error {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	if err := file.ReplaceShared(path, content.Bytes(), nil, 0o644); err != nil {
		return fmt.Errorf("%s: %w", option, err)
	}
	return nil
}
