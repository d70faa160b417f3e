package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/urfave/cli/v2"
)

// heldBytesMax limits heldNotes. Above it, the older half is dropped, since the last lines say how
// a command has ended.
const heldBytesMax = 1 << 20

// heldNotes is the standard error of a command with -format=json in a script. It holds what is
// written until the exit status is known: cron jobs and steps of CI take any such output for a
// failure. It is safe for concurrent use.
type heldNotes struct {
	w io.Writer

	mu      sync.Mutex
	text    []byte
	dropped int // bytes
	ended   bool
}

// holdNotes replaces standard error, unless it is a terminal or has the output of -follow.
func (p *program) holdNotes(c *cli.Context) {
	if c.Value("format") == "json" && !p.interactive() && !c.Bool("follow") {
		p.notes = &heldNotes{w: p.stderr}
		p.stderr = p.notes
	}
}

func (n *heldNotes) Write(b []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended {
		return n.w.Write(b)
	}
	n.text = append(n.text, b...)
	if len(n.text) > heldBytesMax {
		_, rest, _ := bytes.Cut(n.text[len(n.text)-heldBytesMax/2:], []byte("\n"))
		n.dropped += len(n.text) - len(rest)
		n.text = append(n.text[:0], rest...)
	}
	return len(b), nil
}

// end prints the notes if show is set, and otherwise discards them. Later writes are not held. A
// nil n does nothing.
func (n *heldNotes) end(show bool) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if show && n.dropped > 0 {
		fmt.Fprintf(n.w, "[%d bytes left out]\n", n.dropped)
	}
	if show && len(n.text) > 0 {
		_, _ = n.w.Write(n.text)
	}
	n.text, n.dropped, n.ended = nil, 0, true
}
