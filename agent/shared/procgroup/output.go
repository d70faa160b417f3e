package procgroup

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"
)

// pipeBytesMax is the most that an unprivileged program can leave in a pipe on Linux.
const pipeBytesMax = 1 << 20

// Output copies the output of a program to its writers. Package exec does that too, but drops what
// it has not read within WaitDelay, for example because this process has stalled.
type Output struct {
	readers   []*os.File
	childEnds []*os.File
	copying   sync.WaitGroup
}

// Collect puts pipes between cmd, which has not started, and its Stdout and Stderr. These writers
// must be comparable, and must not fail. After a success, the caller must call [Output.Finish].
func Collect(cmd *exec.Cmd) (o *Output, err error) {
	o = new(Output)
	isShared := cmd.Stdout == cmd.Stderr
	cmd.Stdout, err = o.pipeTo(cmd.Stdout)
	if isShared {
		cmd.Stderr = cmd.Stdout // one pipe keeps the order of the lines
	} else if err == nil {
		cmd.Stderr, err = o.pipeTo(cmd.Stderr)
	}
	if err != nil {
		o.Finish(0, nil)
		return nil, err
	}
	return o, nil
}

// pipeTo returns what the program gets in place of w.
func (o *Output) pipeTo(w io.Writer) (io.Writer, error) {
	if _, isFile := w.(*os.File); isFile || w == nil {
		return w, nil
	}
	r, childEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	o.readers, o.childEnds = append(o.readers, r), append(o.childEnds, childEnd)
	o.copying.Go(func() {
		_, err := io.Copy(w, r)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			// The pipe may still have the last lines of the program. The limit is for a background
			// process that writes without end.
			_, _ = io.CopyN(w, unread(r), pipeBytesMax)
		}
	})
	return childEnd, nil
}

// Finish returns when the writers have all output of a program that has exited or failed to start.
// It waits up to timeout for background processes that share a pipe. It then passes such a pipe to
// handOver, which is [Discard] or nil, and closes it. On Windows, timeout limits all reading.
func (o *Output) Finish(timeout time.Duration, handOver func(...*os.File)) {
	for i, r := range o.readers {
		_ = o.childEnds[i].Close()
		err := r.SetReadDeadline(time.Now().Add(timeout))
		if err != nil { // pipes have no deadlines on Windows
			defer time.AfterFunc(timeout, func() { _ = r.Close() }).Stop()
		}
	}
	o.copying.Wait()
	for _, r := range o.readers {
		if handOver != nil && MayHaveWriter(r) {
			handOver(r)
		}
		_ = r.Close()
	}
}
