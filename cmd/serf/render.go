package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"

	"serf/agent/config"
	"serf/agent/render"
	"serf/agent/rpc"
	"serf/cmd/serf/internal/agentcmd"
)

func (p *program) renderCommand() *cli.Command {
	return &cli.Command{
		Name:      "render",
		Usage:     "Keep a file with a list of servers current",
		UsageText: "serf render -template=FILE [options]",
		Description: "Write the servers of a service to a file whenever they change, and reload the program " +
			"that reads it. A server that is drained or down is removed. If agents fail or are cut " +
			"off, a server stays while it passes -check. A service never loses its last server.\n\n" +
			"The template is in the language of Go's text/template. The function service \"NAME\" gives " +
			"the servers with the tag port_NAME, and members gives the members that are alive or " +
			"failed. Each has .Node, .Address, .Tag \"KEY\" \"DEFAULT\" and .Number \"KEY\" DEFAULT. " +
			"Servers also have .Port and .HostPort.\n\n" +
			"The systemd unit serf-render@NAME runs this command with the ARGS in " +
			"/etc/serf/render/NAME.conf. Example templates are in /usr/share/serf/render.\n\n" +
			"Example: serf render -template=web.tmpl -check=http=/healthz",
		Flags: clientFlags(
			listFlag("check", "<service>=<check>", "Check for the servers of a service while their agents "+
				"cannot be reached: tcp, /PATH, a URL or none. Each service in the template needs one. Can be repeated."),
			textFlag("out", "path", "File to keep current. Default: print the text once, with the reasons "+
				"on standard error."),
			textFlag("pid-file", "path", "Count a reload only if the process in this file has a new child "+
				"within 10s. Use it for nginx and HAProxy."),
			textFlag("reload", "<command>", "Shell command to run at the start and after each change of -out. "+
				"It may take 30s, and is repeated until it succeeds."),
			listFlag("tag", "<key>=<regexp>", "Use only members whose tag matches. Can be "+
				"repeated with different keys."),
			textFlag("template", "path", "Template of the file. SIGHUP reads it again."),
		),
		Action: func(c *cli.Context) error {
			err := p.render(c)
			if err == nil {
				return nil
			}
			// Standard output may be redirected to the configuration of a load balancer.
			fmt.Fprintf(p.stderr, "Error: %v\n", err)
			return exit{status: exitFailure, cause: err}
		},
	}
}

func (p *program) render(c *cli.Context) error {
	o, err := p.renderOptions(c)
	if err != nil {
		return err
	}
	if o.Out == "" {
		return render.Run(c.Context, o)
	}
	ctx, stop := signal.NotifyContext(c.Context, os.Interrupt, syscall.SIGTERM)
	defer stop()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	status, disconnect, err := agentcmd.ServiceStatus(p.getenv)
	defer disconnect()
	if err != nil {
		fmt.Fprintf(p.stderr, "Warning: %v\n", err)
	}
	o.Reread, o.Status = hangups, status
	return render.Run(ctx, o)
}

func (p *program) renderOptions(c *cli.Context) (o render.Options, err error) {
	if c.Args().Present() {
		return o, fmt.Errorf("unexpected argument %q; quote a command with spaces, as in -reload='nginx -s reload'", c.Args().First())
	}
	for _, name := range []string{"out", "pid-file", "reload"} {
		if c.IsSet(name) && c.String(name) == "" { // a variable of a script is not set
			return o, fmt.Errorf("-%s is empty", name)
		}
	}
	tags, err := config.ParseTags(texts(c, "tag"))
	if err != nil {
		return o, err
	}
	if _, err := p.rpcOptions(c); err != nil {
		p.hint(p.environmentHint(c))
		return o, err
	}
	connect := func(ctx context.Context) (*rpc.Client, error) {
		options, err := p.rpcOptions(c) // the files of tokens and certificates may have changed
		if err != nil {
			return nil, err
		}
		client, err := rpc.Dial(ctx, options)
		if err != nil {
			return nil, connectError{err}
		}
		return client, nil
	}
	return render.Options{
		Template: c.String("template"), Out: c.String("out"), Reload: c.String("reload"), PIDFile: c.String("pid-file"),
		Checks: texts(c, "check"), Tags: tags, Connect: connect, Stdout: p.stdout, Stderr: p.stderr,
	}, nil
}
