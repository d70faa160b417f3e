package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/blocking"
	"serf/sim/experiment"
)

// ballastBytes is the size of an allocation that is never used. It makes the garbage collector run
// less often, which saves a seventh of the processor time of small clusters.
const ballastBytes = 128 << 20

func main() {
	ballast := make([]byte, ballastBytes)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second interrupt ends the program immediately
	status := run(ctx, os.Args[1:], os.Stdin, blocking.Writer(os.Stdout), os.Stderr)
	stop()
	runtime.KeepAlive(ballast)
	os.Exit(status)
}

// Exit statuses.
const (
	statusFailed = 1
	statusUsage  = 2
)

// run executes one command line and returns the exit status. args does not contain the name of the
// program. When ctx ends, run prints the results so far.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	out := &checkedWriter{w: stdout}
	p := &program{args: args, stdin: stdin, stdout: out, stderr: stderr, progress: newProgress(stderr)}
	err := p.app().RunContext(ctx, append([]string{"serfsim"}, args...))
	p.progress.clear()
	if err == nil {
		err = out.err
	}
	var u usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &u):
		writeMessage(stderr, fmt.Sprintf("error: %v\nhint: serfsim help%s", err, u.command))
		return statusUsage
	}
	writeMessage(stderr, "error: "+err.Error())
	return statusFailed
}

// writeMessage writes an error or a note. It wraps long lines, and indents their further parts.
func writeMessage(w io.Writer, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		experiment.WriteColumns(w, [][]string{{line}})
	}
}

// checkedWriter stores the first error of w, so that commands need not check each write.
type checkedWriter struct {
	w   io.Writer
	err error
}

func (c *checkedWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	if c.err == nil {
		c.err = err
	}
	return n, err
}

// usageError reports a wrong command line.
type usageError struct {
	command string // with a space before it, or empty
	text    string
}

func (e usageError) Error() string { return e.text }

// badUsage returns a usageError for a command.
func badUsage(c *cli.Context, format string, args ...any) error {
	return usageError{" " + c.Command.Name, fmt.Sprintf(format, args...)}
}

// program is one execution of serfsim.
type program struct {
	args           []string // without the name of the program
	stdin          io.Reader
	stdout, stderr io.Writer
	progress       *progress
	notes          []string    // that were printed
	inputs         []inputFile // listed before the run, which may add files to their directory
}

func (p *program) app() *cli.App {
	app := &cli.App{
		Name: "serfsim", Usage: "simulate Serf clusters",
		Writer: p.stdout, ErrWriter: p.stderr, HideVersion: true,
		DisableSliceFlagSeparator: true,
		ExitErrHandler:            func(*cli.Context, error) {},
		OnUsageError:              p.usage,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usageError{text: fmt.Sprintf("unknown command %q", c.Args().First())}
			}
			return cli.ShowAppHelp(c)
		},
		Commands: []*cli.Command{p.listCommand(), p.runCommand(), p.planCommand(), p.studyCommand(), p.swarmCommand(), p.sweepCommand(), p.mergeCommand(), p.decodeCommand()},
	}
	for _, command := range app.Commands {
		command.Before = p.noteIgnored
	}
	return app
}

// listSeparators has the flags that take a list, with what separates its entries.
var listSeparators = map[string]string{"set": "commas", "compare": "commas", "faults": "semicolons"}

// noteIgnored tells the user which parts of the command line have no effect. A script may repeat a
// flag to override a default, so it gets a note only for lists, where a repetition looks as if it
// added entries.
func (p *program) noteIgnored(c *cli.Context) error {
	given := make(map[string]int)
	for _, arg := range p.args {
		if rest, isFlag := strings.CutPrefix(arg, "-"); isFlag {
			name, _, _ := strings.Cut(strings.TrimPrefix(rest, "-"), "=")
			given[name]++
		}
	}
	for _, f := range c.Command.Flags {
		name := f.Names()[0]
		if given[name] < 2 {
			continue
		}
		if separator, isList := listSeparators[name]; isList {
			p.note("-%s was given more than once, so only the last value is used; pass it once, with %s between the entries", name, separator)
		} else if p.progress.terminal {
			p.note("-%s was given more than once, so only the last value is used; pass it once", name)
		}
	}
	if p.progress.terminal && c.Command.Name == "list" && c.Args().Present() {
		p.note("list takes no arguments; ignoring them")
	}
	return nil
}

func (p *program) usage(c *cli.Context, err error, sub bool) error {
	if sub {
		return badUsage(c, "%v", err)
	}
	return usageError{text: err.Error()}
}
