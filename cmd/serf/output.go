package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/blocking"
	"serf/cmd/internal/display"
)

// checkedWriter remembers the first error of w, so that commands need not check each write. It is
// safe for concurrent use if w is.
type checkedWriter struct {
	w   io.Writer
	mu  sync.Mutex
	err error
}

func (c *checkedWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	if err != nil {
		c.mu.Lock()
		c.err = cmp.Or(c.err, err)
		c.mu.Unlock()
	}
	return n, err
}

// Stat describes the file that w writes to. It returns an error if there is none.
func (c *checkedWriter) Stat() (fs.FileInfo, error) {
	if f := blocking.File(c.w); f != nil {
		return f.Stat()
	}
	return nil, errors.ErrUnsupported
}

// failure returns the first error.
func (c *checkedWriter) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// unchecked returns the writer below a checkedWriter, for an agent, which keeps running if its
// output is lost.
func unchecked(w io.Writer) io.Writer {
	if c, ok := w.(*checkedWriter); ok {
		return c.w
	}
	return w
}

// isTerminal reports whether w is a terminal.
func isTerminal(w io.Writer) bool {
	f := blocking.File(unchecked(w))
	if f == nil {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// isNull reports whether w is the null device. Windows gives all devices the same identity, so the
// result is always false there.
func isNull(w io.Writer) bool {
	f := blocking.File(w)
	if f == nil || runtime.GOOS == "windows" {
		return false
	}
	info, err := f.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return err == nil && nullErr == nil && os.SameFile(info, null)
}

// show prints the result of a command as -format specifies: text, or object as JSON.
func (p *program) show(c *cli.Context, text string, object any) error {
	if err := checkFormat(c.String("format")); err != nil {
		return err
	}
	if c.String("format") == "json" {
		return writeJSON(p.stdout, object)
	}
	_, err := fmt.Fprintln(p.stdout, text)
	return err
}

// checkFormat returns an error if show does not support format.
func checkFormat(format string) error {
	if format != "text" && format != "json" {
		return failure("Encoding error: Invalid output format %q", format)
	}
	return nil
}

// writeJSON prints v.
func writeJSON(w io.Writer, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return failure("Encoding error: %v", err)
	}
	_, err = fmt.Fprintln(w, jsonFor(w, string(b)))
	return err
}

// jsonFor returns the JSON text for w. A member's tag or response must not control a terminal.
func jsonFor(w io.Writer, text string) string {
	if isTerminal(w) {
		return display.JSON(text)
	}
	return text
}

// emptyIfNil returns m, or an empty map if it is nil, which JSON would show as null.
func emptyIfNil(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}

// columns aligns the cells of rows, with two spaces between columns. The last cell of a row is not
// padded, and the text does not end in white space. Cells must be printable.
func columns(rows [][]string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush() // b does not fail
	return strings.TrimRight(b.String(), " \n")
}

func printable(s string) string { return display.Printable(s) }
