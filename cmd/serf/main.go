// Command serf runs a Serf agent and sends commands to a running one.
//
// Start with program.run, which main and the tests call. A program is one call of the tool with its
// streams. It parses the arguments before the subcommand itself, because scripts rely on the
// details. Each subcommand has a file with its flags and its action. Package daemon implements
// "serf agent".
//
// # Output
//
// Output that programs read is that of HashiCorp Serf. Errors of commands go to standard output.
// Errors of the flag parser and requested help go to standard error. Hints for people go to
// standard error, too, after a success only if it is a terminal. With -format=json, that holds for
// all of standard error. Package sim/real/interop compares the commands with those of HashiCorp
// Serf.
//
// Commands that wait for other members (query, reachability, monitor) exit at the first interrupt.
package main

import (
	"context"
	"io"
	"os"
	"time"

	"serf/agent/rpc"
	"serf/cmd/internal/secret"
)

func main() {
	os.Exit(runLine(context.Background(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// runLine executes one command line, args, without the name of the program, and returns the exit
// status. When ctx ends, an agent stops without leaving.
func runLine(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newProgram(stdin, stdout, stderr).run(ctx, args)
}

// newProgram returns a program with the environment of this process.
func newProgram(stdin io.Reader, stdout, stderr io.Writer) *program {
	return &program{stdin: stdin, stdout: stdout, stderr: stderr, getenv: os.Getenv, environ: os.Environ()}
}

// program is one call of the command line tool.
type program struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	getenv         func(name string) string
	environ        []string       // all variables as "NAME=VALUE"
	args           []string       // of the subcommand
	addr           string         // RPC address of the agent
	hints          []string       // printed at the end
	notes          *heldNotes     // nil unless it is stderr
	crashed        bool           // an unexpected error was printed
	hidden         *secret.Filter // secrets that errors and hints must not quote
	// rpcTimeout replaces the default timeout for requests that the agent answers from memory.
	rpcTimeout time.Duration
	// pipedOptions is the result of rpcOptions if a part of it came from a pipe.
	pipedOptions *rpc.Options

	// The following fields are set by tests only.

	// signals replaces the signals of the operating system.
	signals <-chan os.Signal
	// syslogPaths replaces journal.SyslogPaths.
	syslogPaths []string
	// shortWaits replaces rpc.TimeoutDefault, endingTimeout, lastListTimeout, queryGrace, and the
	// waits that daemon.Command.ShortWaits names.
	shortWaits time.Duration
	// terminal makes standard error count as a terminal.
	terminal bool
}
