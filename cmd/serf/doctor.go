package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/cmd/serf/internal/agentcmd"
)

func (p *program) doctorCommand() *cli.Command {
	paths := new(textList)
	flags := clientFlags(
		&cli.IntFlag{Name: "peers", DefaultText: fmt.Sprint(doctor.PeersDefault), Usage: "Number of members to test. By default, up to 120 more get a brief test."},
		boolFlag("quick", "Omit the tests between members."),
		formatFlag(),
	)
	own := make(map[string]bool)
	for _, f := range flags {
		own[f.Names()[0]] = true
	}
	for _, f := range agentFlags(paths) {
		if name := f.Names()[0]; !own[name] {
			flags = append(flags, hideUnless(name == "config-file" || name == "config-dir", f))
		}
	}
	return &cli.Command{
		Name:      "doctor",
		Usage:     "Find out why members fail or do not join",
		UsageText: "serf doctor [options] [member]",
		Description: "Test this host and the network between this agent and other members, " +
			"and print a remedy for each problem. The test takes up to 10 seconds and changes " +
			"nothing. The exit code is 1 if something failed. Name a member to find out why it " +
			"has failed.\n\n" +
			"If no agent is running, the command tests only this host. Pass the options of " +
			"the agent then; all options of serf agent are accepted.\n\n" +
			"Example: serf doctor -config-dir=/etc/serf",
		Flags:  flags,
		Action: func(c *cli.Context) error { return p.doctor(c, *paths) },
	}
}

// hideUnless returns f, which the help does not list unless visible is set.
func hideUnless(visible bool, f cli.Flag) cli.Flag {
	switch f := f.(type) {
	case *cli.StringFlag:
		f.Hidden = !visible
	case *cli.IntFlag:
		f.Hidden = !visible
	case *cli.BoolFlag:
		f.Hidden = !visible
	case *cli.GenericFlag:
		f.Hidden = !visible
	}
	return f
}

func (p *program) doctor(c *cli.Context, paths []string) error {
	o := doctor.Options{Peers: c.Int("peers"), Quick: c.Bool("quick"), Member: c.Args().First()}
	if err := cmp.Or(checkFormat(c.String("format")), o.Validate()); err != nil {
		return failure("%v", err)
	}
	host := p.agentSettings(c, paths)
	if addr := host.RPCAddr(); addr != "" && !c.IsSet("rpc-addr") && p.getenv("SERF_RPC_ADDR") == "" {
		if err := c.Set("rpc-addr", addr); err != nil {
			return err
		}
	}
	out := &doctorOutput{program: p, started: time.Now(), json: c.String("format") == "json", colour: p.colours(p.stdout)}
	ctx, stop := p.interruptible(c.Context)
	defer stop()
	if err := p.examine(ctx, c, host, o, out); err != nil {
		return err
	}
	if interrupted(ctx) {
		return failure("Test interrupted")
	}
	isNamed := func(c doctor.Check) bool { return c.Member == o.Member }
	if o.Member != "" && !slices.ContainsFunc(out.report.Checks, isNamed) {
		out.found(doctor.Check{ID: "peer", Result: doctor.Skip, Member: o.Member,
			Text: o.Member + " was not tested by name: that needs a running agent of this version, and a run without -quick"})
	}
	return out.finish()
}

// agentSettings returns the agent that the flags describe. Flags for the connection to an agent
// have another meaning for serf agent, except its address.
func (p *program) agentSettings(c *cli.Context, paths []string) agentcmd.Command {
	connection := clientFlags()
	return agentcmd.Command{
		ConfigPaths: paths,
		Flag: func(name string) (any, bool) {
			isConnection := slices.ContainsFunc(connection, func(f cli.Flag) bool { return f.Names()[0] == name })
			return c.Value(name), c.IsSet(name) && (!isConnection || name == "rpc-addr")
		},
		Stdout: p.stderr, Stderr: p.stderr, Hint: p.hint, Getenv: p.getenv, Environ: p.environ, Version: version,
	}
}

// doctorRPCTimeout leaves time to check the host after a frozen agent has not responded.
const doctorRPCTimeout = 6 * time.Second

// examine runs the tests in the agent, or in this process if there is no agent that supports them.
func (p *program) examine(ctx context.Context, c *cli.Context, host agentcmd.Command, o doctor.Options, out *doctorOutput) error {
	p.rpcTimeout = cmp.Or(p.rpcTimeout, doctorRPCTimeout)
	client, err := p.connect(c)
	running := err == nil
	if running {
		defer client.Close()
		err = client.Doctor(ctx, o, out.found)
	}
	only := doctor.Check{ID: "agent", Result: doctor.Skip}
	cause := causeOf(err)
	rejected, isRejection := errors.AsType[*rpc.RemoteError](cause)
	switch _, connecting := errors.AsType[connectError](cause); {
	case err == nil:
		return nil
	case isRejection && rejected.Text == "Unsupported command":
		only.Text = "this agent does not support serf doctor: only this host is checked"
		only.Remedy = "members and the paths to them were not tested: run serf reachability, or serf doctor on another member"
	case running:
		return failure("Error querying agent: %v", err)
	case isRejection || !connecting:
		return err
	case errors.Is(cause, context.DeadlineExceeded) && strings.Contains(cause.Error(), "handshake"):
		running, o.Quick, only.Result = true, true, doctor.Fail
		only.Text = fmt.Sprintf("%s accepts connections, but nothing replies: the agent is frozen or overloaded, "+
			"or another program has the port; only this host is checked", p.addr)
		only.Remedy = "ss -lnp names the process; resume it (kill -CONT PID) or restart it"
	default:
		o.Quick = o.Quick || time.Since(out.started) > time.Second
		only.Text = fmt.Sprintf("no agent responds at %s (%v): only this host is checked", p.addr, rootCause(cause))
		only.Remedy = missingSettings(c)
	}
	out.found(only)
	checks, err := host.Doctor(running).Start(ctx, o)
	if err != nil {
		return err
	}
	for check := range checks {
		out.found(check)
	}
	return nil
}

// causeOf returns the error that made a command exit.
func causeOf(err error) error {
	if e, ok := errors.AsType[exit](err); ok && e.cause != nil {
		return e.cause
	}
	return err
}

// rootCause returns the reason of a network error without the addresses.
func rootCause(err error) error {
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err
	}
	return err
}

// packagedConfig is where the Debian package and "make install" expect the configuration.
const packagedConfig = "/etc/serf"

// missingSettings returns how to check an agent that is not running, if the flags do not describe
// it.
func missingSettings(c *cli.Context) string {
	dir := packagedConfig
	if _, err := os.Stat(dir); err != nil {
		dir = "DIRECTORY"
	}
	for _, f := range c.Command.Flags {
		if name := f.Names()[0]; c.IsSet(name) && !slices.Contains([]string{"quick", "peers", "format", "rpc-addr"}, name) {
			return ""
		}
	}
	return "to check its configuration too: serf doctor -config-dir=" + dir
}

// doctorOutput prints findings as they arrive, or all together as JSON.
type doctorOutput struct {
	program *program
	started time.Time
	json    bool
	colour  bool
	report  doctor.Report
}

func (o *doctorOutput) found(c doctor.Check) {
	o.report.Add(c)
	if o.json {
		return
	}
	fmt.Fprintf(o.program.stdout, "%s  %-13s  %s\n", o.label(c.Result), c.ID, printable(c.Text))
	if c.Remedy != "" {
		fmt.Fprintf(o.program.stdout, "      %-13s  %s\n", "remedy:", printable(c.Remedy))
	}
}

// label returns the four characters that begin a line.
func (o *doctorOutput) label(r doctor.Result) string {
	label, colour := string(r), 0
	switch r {
	case doctor.OK:
		colour = 32 // green
	case doctor.Warn:
		colour = 33 // yellow
	case doctor.Fail:
		label, colour = "FAIL", 31 // red
	}
	label = fmt.Sprintf("%-4s", label)
	if !o.colour || colour == 0 {
		return label
	}
	return fmt.Sprintf("\x1b[%dm%s\x1b[0m", colour, label)
}

// finish prints the end of the output and returns the exit status.
func (o *doctorOutput) finish() error {
	r := &o.report
	r.Seconds = time.Since(o.started).Seconds()
	if o.json {
		if err := writeJSON(o.program.stdout, r); err != nil {
			return err
		}
	} else {
		var counts []string
		for _, n := range []struct {
			n    int
			what string
		}{{r.Fail, "failed"}, {r.Warn, plural(r.Warn, "warning")}, {r.OK, "ok"}, {r.Skip, "skipped"}} {
			if n.n > 0 {
				counts = append(counts, fmt.Sprintf("%d %s", n.n, n.what))
			}
		}
		fmt.Fprintf(o.program.stdout, "%s in %.1f s\n", strings.Join(counts, ", "), r.Seconds)
	}
	if r.Fail > 0 {
		return exit{status: exitFailure}
	}
	return nil
}

func plural(n int, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}
