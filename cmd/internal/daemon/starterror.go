package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strings"

	"serf/agent"
	"serf/transport"
	"serf/transport/sockerr"
)

// fail prints why the agent does not start, and returns the exit status. It waits for a slow reader
// of the output, but a new signal to exit limits that wait.
func (a *agentProcess) fail(err error) int {
	earlier := len(a.pending)
	// If only syslog hangs, the reason must still reach standard output, and vice versa.
	_, _ = a.runInterruptibly(2*(flushTimeout+printTimeout), func() error {
		a.printFailure(err)
		return nil
	})
	// After a failed join, the signal also ends the wait for handlers that follows.
	a.forceExit = a.forceExit || slices.ContainsFunc(a.pending[earlier:], isExitSignal)
	return exitFailure
}

// printFailure prints err and closes the console. The reason is the last line on standard output,
// where scripts look for it: the log comes before it, and hints go to standard error.
func (a *agentProcess) printFailure(err error) {
	a.printIgnored()
	a.log.Release()
	a.flushLog()
	for _, f := range startProblems(withKeyHints(err, a.config)) {
		for _, h := range f.hints {
			fmt.Fprintf(a.command.Stderr, "hint: %s\n", h)
		}
		a.out.problems(errors.New(strings.TrimRight(f.reason, "\n")))
	}
	a.flushLog() // the reason also goes to syslog
	a.out.close()
}

// startProblem is one reason why the agent does not start, with hints on how to fix it.
type startProblem struct {
	reason string
	hints  []string
}

// startProblems returns the parts of a joined error. A part that consists of hints belongs to the
// part before it.
func startProblems(err error) []startProblem {
	var all []startProblem
	for _, e := range parts(err) {
		reason, hints := cutHints(e.Error())
		if reason != "" || len(all) == 0 {
			all = append(all, startProblem{reason: reason})
		}
		last := &all[len(all)-1]
		last.hints = append(last.hints, hints...)
		if sockerr.InUse(e) {
			last.hints = append(last.hints, "the address is in use, possibly by another agent; "+
				"give each agent on this host its own -bind, -rpc-addr, -http-addr and -dns-addr")
		}
		if errors.Is(e, fs.ErrPermission) {
			last.hints = append(last.hints, permissionHint())
		}
	}
	return all
}

// cutHints separates the lines of an error text that are hints from the others.
func cutHints(text string) (reason string, hints []string) {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		if hint, ok := strings.CutPrefix(line, "hint: "); ok {
			hints = append(hints, hint)
			continue
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n"), hints
}

// parts returns the errors that err joins, at any depth. It does not split an error whose text is
// more than the texts of its parts.
func parts(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok || err.Error() != fmt.Sprint(errors.Join(joined.Unwrap()...)) {
		return []error{err}
	}
	var list []error
	for _, e := range joined.Unwrap() {
		list = append(list, parts(e)...)
	}
	return list
}

// prefixed adds prefix to each part of a joined error. It returns nil if err is nil.
func prefixed(prefix string, err error) error {
	if err == nil {
		return nil
	}
	var list []error
	for _, e := range parts(err) {
		list = append(list, fmt.Errorf("%s%w", prefix, e))
	}
	return errors.Join(list...)
}

// wrapStartError adds the texts with which HashiCorp Serf reports that a member does not start.
func wrapStartError(err error, bind netip.AddrPort) error {
	if _, ok := errors.AsType[*agent.SetupError](err); ok {
		return prefixed("Failed to setup the Serf agent: ", err)
	}
	return prefixed("Failed to start the Serf agent: Error creating Serf: ", bindError(addressError(err), bind))
}

// addressError removes the remedy from an error about the address to advertise. That remedy names
// fields of agent.Config, which the command line does not have.
func addressError(err error) error {
	if cause := errors.Unwrap(err); cause == transport.ErrNoAdvertise || cause == transport.ErrNoAdvertiseIPv6 {
		return cause
	}
	return err
}

// bindError rewords a failure to bind like HashiCorp Serf. It returns other errors unchanged.
func bindError(err error, bind netip.AddrPort) error {
	var op *net.OpError
	if !errors.As(err, &op) || op.Op != "listen" {
		return err
	}
	kind := "UDP"
	if strings.HasPrefix(op.Net, "tcp") {
		kind = "TCP"
	}
	return fmt.Errorf("Failed to create memberlist: could not set up network transport: failed to obtain an address: "+
		"failed to start %s listener on %q port %d: %w", kind, bind.Addr(), bind.Port(), op)
}
