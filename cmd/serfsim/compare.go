package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"serf/sim/experiment"
)

// runAndWrite runs a scenario or plan and writes its report. With -compare it also runs it with the
// changed parameters, concurrently, and writes both with their differences.
func (p *program) runAndWrite(c *cli.Context, params experiment.Params, duration func(experiment.Params) time.Duration,
	run func(context.Context, experiment.Params) (*experiment.Report, error)) error {
	changes := c.String("compare")
	if changes == "" {
		r, err := run(c.Context, params)
		if err != nil {
			return err
		}
		return p.write(c, r)
	}
	other, err := withChanges(params, changes)
	if err != nil {
		return badUsage(c, "-compare: %v", err)
	}
	p.noteSettings(other.Profile, other.Settings, c.String("set")+","+changes)
	if c.String("for") == "" && other.For == params.For {
		other.For = duration(other)
	}
	other.Progress = nil
	var wait sync.WaitGroup
	var b *experiment.Report
	var failed error
	wait.Go(func() { b, failed = run(c.Context, other) })
	a, err := run(c.Context, params)
	wait.Wait()
	if err != nil {
		return err
	}
	if failed != nil {
		return fmt.Errorf("with %s: %w", changes, failed)
	}
	return p.write(c, experiment.Compare(a, b, changes)...)
}

// withChanges returns params with changes such as "probe_interval=2s,loss=5%". They may be options,
// protocol parameters, and config for an agent configuration.
func withChanges(params experiment.Params, changes string) (experiment.Params, error) {
	// A configuration replaces the profile and all settings, so it must precede the other changes.
	var configs, others []string
	for change := range strings.SplitSeq(changes, ",") {
		if strings.HasPrefix(strings.TrimSpace(change), "config=") {
			configs = append(configs, change)
		} else {
			others = append(others, change)
		}
	}
	options := experiment.Parameters()
	for _, change := range append(configs, others...) {
		name, value, _ := strings.Cut(strings.TrimSpace(change), "=")
		i := slices.IndexFunc(options, func(m experiment.Parameter) bool { return m.Name == name })
		var err error
		switch {
		case name == "config":
			_, err = useConfig(&params, value)
		case i >= 0 && name != "set":
			err = options[i].Set(&params, value)
		default:
			var list experiment.Settings
			list, err = experiment.ParseSettings(change)
			params.Settings = append(slices.Clone(params.Settings), list...)
		}
		if err != nil {
			return params, err
		}
	}
	return params, checkParams(params)
}
