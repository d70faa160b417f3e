package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"strings"

	"serf/agent"
	"serf/agent/rpc"
	"serf/transport/sockerr"
)

// connectError is an error that occurred before the connection to an agent was established.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// hint adds a line of advice unless it is empty or a repetition. Hints are printed at the end of
// the command: always after a failure, but after a success only on a terminal, because callers may
// read standard error together with the output.
func (p *program) hint(text string) {
	if text != "" && !slices.Contains(p.hints, text) {
		p.hints = append(p.hints, text)
	}
}

// printHints prints the hints of a command that ended with status.
func (p *program) printHints(status int) {
	if status == 0 && !p.interactive() {
		return
	}
	for _, text := range p.hints {
		fmt.Fprintf(p.stderr, "hint: %s\n", p.hidden.Hide(text))
	}
}

// warn prints a warning immediately on a terminal. A script gets it as a hint, and so only after a
// failure, because cron mails whatever a successful command writes to standard error.
func (p *program) warn(text string) {
	if !p.interactive() {
		p.hint(text)
		return
	}
	fmt.Fprintln(p.stderr, "warning: "+p.hidden.Hide(text))
}

// progress prints a line for a user who waits, if there is a terminal.
func (p *program) progress(text string) {
	if p.interactive() {
		fmt.Fprintln(p.stderr, text)
	}
}

// interactive reports whether standard error is a terminal.
func (p *program) interactive() bool { return p.terminal || isTerminal(p.stderr) }

// isWatched reports whether a person reads standard error. Unlike with interactive, the null device
// does not count. A command that refuses a probable mistake must not refuse it in a script.
func (p *program) isWatched() bool { return p.interactive() && !isNull(p.stderr) }

// remedy returns a hint about err, or "". addr is the address of the agent.
func remedy(err error, addr string) string {
	rejection, isRejection := errors.AsType[*rpc.RemoteError](err)
	_, connecting := errors.AsType[connectError](err)
	// A special case must precede its general one. The three cases for rpc.ErrClosed begin with
	// closedBySocket and get wider, and errQueryOverdue wraps context.DeadlineExceeded.
	switch {
	case errors.Is(err, fs.ErrPermission) && connecting:
		return "run the command as the agent's user or root, or change rpc_socket_mode"
	case sockerr.Refused(err), errors.Is(err, fs.ErrNotExist) && errors.As(err, new(*net.OpError)):
		return fmt.Sprintf("check that an agent is running and listening on %s (-rpc-addr, SERF_RPC_ADDR)", addr)
	case isRejection:
		return rejectionRemedy(rejection.Text)
	case closedBySocket(err, addr):
		return fmt.Sprintf("the server at %s closed the connection%s; "+
			"if the agent has rpc_socket_uids, check that it lists your user ID, even for root", addr, portHint(addr))
	case errors.Is(err, rpc.ErrClosed) && connecting:
		return fmt.Sprintf("the server at %s closed the connection%s", addr, portHint(addr))
	case errors.Is(err, rpc.ErrClosed):
		return "the agent closed the connection: it exited, or it is HashiCorp Serf and rejected a regular expression; " +
			"if you connect through a proxy, it may have closed the connection, so raise its idle timeout"
	case (errors.Is(err, io.EOF) || sockerr.Reset(err)) && connecting:
		return fmt.Sprintf("the server at %s closed the connection during the TLS handshake; "+
			"if the agent does not use TLS, omit -rpc-tls-ca and SERF_RPC_TLS_CA", addr)
	case errors.Is(err, errQueryOverdue): // -rpc-timeout does not extend this wait
		return fmt.Sprintf("no response from %s: the agent may be hung or a firewall may be dropping packets", addr)
	case errors.Is(err, context.DeadlineExceeded), sockerr.Timeout(err):
		return fmt.Sprintf("no response from %s: the agent may be hung or a firewall may be dropping packets%s; "+
			"use -rpc-timeout to wait longer", addr, portHint(addr))
	}
	return ""
}

// closedBySocket reports whether addr is a Unix socket whose server has closed a new connection.
func closedBySocket(err error, addr string) bool {
	network, _, _ := rpc.ParseAddress(addr) // an invalid address has no network
	return network == "unix" && errors.As(err, new(connectError)) && errors.Is(err, rpc.ErrClosed)
}

// tooManyClients begins the error of an agent that is at its limit of connections.
const tooManyClients = "Too many clients"

// rejectionRemedy returns a hint about an error text from an agent, or "".
//
// The RPC protocol passes errors only as text. These texts must stay in step with
// agent/rpc/errors.go and, for a tag that a check sets, with cmd/internal/daemon/check. Agents of
// other versions send them too, so keep an old text when you add a new one.
func rejectionRemedy(text string) string {
	switch text {
	case "Authentication required":
		return "pass the agent's RPC auth token with -rpc-auth-file or SERF_RPC_AUTH"
	case "Invalid authentication token":
		return "check -rpc-auth or SERF_RPC_AUTH; omit it if the agent does not require a token"
	case "This agent speaks TLS only", "This agent requires TLS":
		return "pass the agent's CA certificate with -rpc-tls-ca or SERF_RPC_TLS_CA"
	case "Unsupported command":
		return "the agent does not support this command; it may be HashiCorp Serf"
	case "Invalid event filter":
		return "valid filters for -event are member-join, member-leave, member-failed, member-update, " +
			"member-reap, user, user:NAME, query and query:NAME, separated by commas without spaces"
	}
	switch {
	case strings.HasPrefix(text, "Permission denied: "):
		return "run the command as root on the agent's host, pass a token with this role (-rpc-auth-file), " +
			"or set the agent's rpc_other_users to this role"
	case strings.Contains(text, " is set by the check "):
		return "to drain the service, use serf tags -set drain_NAME=REASON"
	case strings.HasPrefix(text, tooManyClients):
		return "find the program that is leaving its connections to the agent open: ss -txp, as root"
	case strings.HasPrefix(text, "Unknown log level: "):
		return "valid levels for -log-level are trace, debug, info, warn and err"
	}
	return ""
}

// portHint explains that addr may not be an RPC address.
func portHint(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil && port == strconv.Itoa(agent.DefaultPort) {
		return fmt.Sprintf("; port %d is for gossip, RPC uses port %d", agent.DefaultPort, rpc.PortDefault)
	}
	return "; check that this is the RPC address of a Serf agent"
}
