package addrlist

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/file"
	"serf/agent/shared/procgroup"
)

const (
	// programTimeout is the maximum run time of a program.
	programTimeout = 10 * time.Second
	// outputWait is how long the output of a program is read after it has exited. A background
	// process may still be writing it.
	outputWait = time.Second
	// quotedBytesMax is the maximum length of an error message of a program that an error quotes.
	quotedBytesMax = 200
	// tailBytesMax is how much of the end of a program's standard error is kept.
	tailBytesMax = 64 << 10
)

// ErrEmptyOutput reports that a program succeeded without printing an address. That is a valid
// result, even if the program has printed a message.
var ErrEmptyOutput = errors.New("the program printed no addresses")

var errStuck = errors.New("the program timed out and left processes that cannot be killed; it will run again once they exit")

var errFlood = fmt.Errorf("the program printed more than %d bytes; print only some of the addresses", bytesMax)

// run returns the addresses that a program prints, separated by white space. They must be IP
// addresses, with or without a port. Host names are not allowed, because the words of an error
// message would be valid host names.
func (s Source) run(ctx context.Context, timeout time.Duration) ([]Entry, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	errTimeout := fmt.Errorf("no result after %v; the program was killed", timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer cancel()
	cmd, err := procgroup.Command(ctx, s.program)
	// Only a disk delays the search for so long, and no process exists that could be killed.
	if err == errTimeout && timeout >= diskwait.Timeout {
		err = fmt.Errorf("the program did not start within %v: %w", timeout, diskwait.ErrHung)
	}
	if err != nil {
		return nil, s.redactStartError(err)
	}
	stdout := &output{full: func() { stop(errFlood) }}
	stderr := &output{}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, stderr, outputWait
	err = s.runAlone(ctx, cmd)
	if err == errStuck {
		return nil, err
	}
	reason := hideSecrets(stderr.lastLine())
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil && reason != "":
		return nil, fmt.Errorf("%w: %s", err, reason)
	case err != nil:
		return nil, s.redactStartError(err)
	}
	entries, err := parseOutput(string(file.Text(stdout.text)))
	switch {
	case err != nil || len(entries) > 0:
		return entries, err
	case reason != "":
		return nil, fmt.Errorf("%w: %s", ErrEmptyOutput, reason)
	}
	return nil, ErrEmptyOutput
}

// runAlone runs cmd unless an earlier run is left. It does not wait for a program that cannot be
// killed, because the agent would then neither try other addresses nor exit.
func (s Source) runAlone(ctx context.Context, cmd *exec.Cmd) error {
	select {
	case s.busy <- struct{}{}:
	default:
		return errStuck
	}
	result := make(chan error, 2)
	defer procgroup.IfStuck(ctx, func() { result <- errStuck })()
	go func() {
		err := procgroup.Run(ctx, cmd)
		<-s.busy
		result <- err
	}()
	return <-result
}

// noAddress contains the words that aws, jq and kubectl print for a host without an address, such as
// a terminated instance. That host must not invalidate the whole list.
var noAddress = []string{"None", "null", "<none>"}

func parseOutput(text string) ([]Entry, error) {
	var entries []Entry
	number := 0
	for line := range strings.Lines(text) {
		number++
		for a := range strings.FieldsSeq(line) {
			if slices.Contains(noAddress, a) {
				continue
			}
			_, hostErr := netip.ParseAddr(strings.Trim(a, "[]"))
			_, portErr := netip.ParseAddrPort(a)
			if hostErr != nil && portErr != nil {
				return nil, fmt.Errorf("line %d of the program's output contains something other than IP addresses; "+
					"want IP or IP:PORT, separated by spaces or newlines", number)
			}
			entries = append(entries, Entry{Addr: a})
		}
	}
	return entries, nil
}

// output keeps the first bytesMax bytes that a program prints, or the last tailBytesMax if full is
// nil.
type output struct {
	text []byte
	full func() // called when there are more
}

func (o *output) Write(b []byte) (int, error) {
	o.text = append(o.text, b...)
	if extra := len(o.text) - tailBytesMax; extra > 0 && o.full == nil {
		o.text = append(o.text[:0], o.text[extra:]...)
	} else if len(o.text) > bytesMax {
		o.text = o.text[:bytesMax]
		o.full()
	}
	return len(b), nil
}

// lastLine returns the last line that is not empty, without control characters.
func (o *output) lastLine() string {
	text := bytes.TrimSpace(o.text)
	text = text[bytes.LastIndexByte(text, '\n')+1:]
	return journal.QuoteUnprintable(string(text[:min(len(text), quotedBytesMax)]))
}
