package handler

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"serf/agent/shared/procgroup"
)

// pipeBytesMax limits the pipe for the input of a script. It is the largest pipe that Linux allows
// to unprivileged users.
//
// If the agent exits before a script has read a large input, the script receives only what fits
// into the pipe: this much on Linux and Windows, and at least 16 KiB elsewhere.
const pipeBytesMax = 1 << 20

// pipes holds the pipes of a run.
type pipes struct {
	stdin     *os.File   // end of the agent; nil: the script reads from an empty file
	readers   []*os.File // ends of the agent
	sinks     []sink     // sinks[i] receives the output from readers[i]
	childEnds []*os.File // ends of the script
}

// sink receives the output from one pipe.
type sink func(b []byte)

// connect creates the pipes that r needs. After an error some may be open.
func (p *pipes) connect(cmd *exec.Cmd, r runRequest, out *collector) error {
	if len(r.stdin) > 0 {
		childEnd, ownEnd, err := inputPipe(min(len(r.stdin), pipeBytesMax))
		if err != nil {
			return err
		}
		p.stdin, p.childEnds, cmd.Stdin = ownEnd, append(p.childEnds, childEnd), childEnd
	}
	stdout, err := p.output(func(b []byte) { out.write(b, r.split) })
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = stdout, stdout
	if r.split {
		cmd.Stderr, err = p.output(func(b []byte) { out.write(b, false) })
	}
	return err
}

// output creates a pipe to a sink and returns the end for the script.
func (p *pipes) output(to sink) (*os.File, error) {
	ownEnd, childEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p.readers, p.sinks, p.childEnds = append(p.readers, ownEnd), append(p.sinks, to), append(p.childEnds, childEnd)
	return childEnd, nil
}

// start starts to read and write. When it returns, the pipe has as much of the input as fits. read
// is closed when all output has been read; written receives the result of writing.
func (p *pipes) start(input []byte) (read <-chan struct{}, written <-chan error) {
	var wg sync.WaitGroup
	for i, r := range p.readers {
		wg.Go(func() { readToEnd(r, p.sinks[i]) })
	}
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	result := make(chan error, 1)
	if p.stdin == nil {
		result <- nil
		return done, result
	}
	// Scripts survive their agent. If the agent ended between the start of a script and this write,
	// rm -rf "/srv/cache/$key" would run with an empty key.
	rest := input[writeWhatFits(p.stdin, input):]
	if len(rest) == 0 {
		result <- p.stdin.Close()
		return done, result
	}
	go func() {
		_, err := p.stdin.Write(rest)
		_ = p.stdin.Close()
		if errors.Is(err, os.ErrClosed) || stdinUnread(err) {
			err = nil // a script does not have to read its input
		}
		result <- err
	}()
	return done, result
}

// awaitEnd waits until all output has been read, and reports whether a background process has
// instead kept a pipe open for timeout. read is the result of start.
func (p *pipes) awaitEnd(read <-chan struct{}, timeout time.Duration) (isHeld bool) {
	if ended(read, timeout) {
		return false
	}
	if slices.ContainsFunc(p.readers, procgroup.MayHaveWriter) {
		return true
	}
	// The agent was paused, or its host is busy. Without the rest, a query would get no response.
	<-read
	return false
}

// readToEnd reads r to its end. After the deadline of r, another process reads the rest.
func readToEnd(r *os.File, to sink) {
	defer r.Close()
	buffer := make([]byte, outputBytesMax)
	for {
		n, err := r.Read(buffer)
		to(buffer[:n])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			procgroup.Abandon(r)
		}
		if err != nil {
			return
		}
	}
}

func (p *pipes) closeOwnEnds() {
	closeAll(p.readers)
	if p.stdin != nil {
		_ = p.stdin.Close()
	}
}

// collector collects the output of a run until finish.
type collector struct {
	mu       sync.Mutex
	result   runResult
	finished bool
}

// open sets how many bytes are kept from the end of the output.
func (c *collector) open(keep int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.result.output.max, c.result.stdout.max = keep, keep
}

func (c *collector) write(b []byte, stdout bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished {
		return
	}
	_, _ = c.result.output.Write(b)
	if stdout {
		_, _ = c.result.stdout.Write(b)
	}
}

func (c *collector) finish() runResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finished = true
	return c.result
}
