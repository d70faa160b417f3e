package render

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"serf/agent/internal/procgroup"
	"serf/agent/journal"
)

// outputBytesMax is how much of the end of a failed command's output is logged.
const outputBytesMax = 600

// capture collects the output of cmd. Call finish once, after cmd has exited. It waits up to
// timeout for background processes that share the output, and discards what they write later.
func capture(cmd *exec.Cmd, timeout time.Duration) (finish func() tail, _ error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = w, w
	result := make(chan tail)
	go func() {
		var output tail
		_, err := io.Copy(&output, r)
		if err != nil {
			procgroup.Discard(r)
		}
		_ = r.Close()
		result <- output
	}()
	return func() tail {
		_ = w.Close()
		if !procgroup.MayHaveWriter(r) {
			return <-result // on a busy host, timeout could pass before the output is read
		}
		err := r.SetReadDeadline(time.Now().Add(timeout))
		if err != nil { // pipes have no deadlines on Windows
			defer time.AfterFunc(timeout, func() { _ = r.Close() }).Stop()
		}
		return <-result
	}, nil
}

// tail keeps the end of a command's output.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	all := append(*t, b...)
	*t = all[max(0, len(all)-outputBytesMax):]
	return len(b), nil
}

// explain adds the output to err, in one line.
func (t tail) explain(err error) error {
	line := strings.Join(strings.Fields(strings.ToValidUTF8(string(t), "")), " ")
	if line == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, journal.QuoteUnprintable(line))
}
