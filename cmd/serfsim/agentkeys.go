package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/daemon/config"
	"serf/membership"
	"serf/sim/experiment"
)

// This file compares protocol parameters with the configuration keys of agents. The simulator also
// runs values that agents reject, because studies need them.

// otherKeys are the configuration keys of the protocol parameters that agents call differently.
var otherKeys = map[string]string{
	"packet_bytes_max":                "packet_size_limit",
	"enable_name_conflict_resolution": "disable_name_resolution",
}

func variableOf(key string) string { return config.EnvPrefix + strings.ToUpper(key) }

// configureAgent returns the configuration of an agent with the profile and those settings that are
// its keys, or the errors with which the agent would not start.
func configureAgent(profile string, settings experiment.Settings) (membership.Config, error) {
	variables := map[string]string{variableOf("profile"): profile, variableOf("node_name"): "simulated"}
	for _, s := range settings {
		variables[variableOf(s.Name)] = s.Value
	}
	env, err := config.FromEnv(func(name string) string { return variables[name] })
	if err != nil {
		return membership.Config{}, err
	}
	agent, err := config.Default().Merge(env.Values).Agent(config.Resolved{}, nil, nil)
	return agent.Cluster, err
}

// checkParams is params.Check, but prefers the errors of the agent, which name the keys.
func checkParams(params experiment.Params) error {
	err := params.Check()
	if err == nil {
		return nil
	}
	_, rejected := configureAgent(params.Profile, params.Settings)
	params.Settings = nil
	if params.Check() != nil { // the settings are not the cause
		return err
	}
	return cmp.Or(rejected, err)
}

// noteSettings prints a note for each way in which an agent would not run with the settings. given
// is the list of changes that the user has written; the other settings are those of an agent.
func (p *program) noteSettings(profile string, settings experiment.Settings, given string) {
	var names []string
	for change := range strings.SplitSeq(given, ",") {
		name, _, _ := strings.Cut(change, "=")
		names = append(names, strings.TrimSpace(name))
	}
	cluster, err := configureAgent(profile, settings)
	for _, s := range settings {
		switch {
		case !slices.Contains(names, s.Name):
			// The user has not changed this setting, so an agent has the same value.
		case otherKeys[s.Name] != "":
			p.note("in an agent's configuration, %s is called %s", s.Name, otherKeys[s.Name])
		case !slices.Contains(config.Variables(), variableOf(s.Name)):
			p.note("agents cannot set %s; only Go programs can", s.Name)
		case err != nil:
			p.noteRejected(s.Name, err)
		case meansDefault(s, cluster, profile):
			p.note("agents treat %s=%s as the default, but the simulator uses 0", s.Name, s.Value)
		}
	}
}

// noteRejected prints the errors of an agent that name the key.
func (p *program) noteRejected(key string, err error) {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if strings.Contains(line, key) {
			p.note("an agent would reject this: %s", line)
		}
	}
}

// meansDefault reports whether s is 0, and an agent has replaced this by another value in cluster.
func meansDefault(s experiment.Setting, cluster membership.Config, profile string) bool {
	has := func(list experiment.Settings) bool {
		return slices.ContainsFunc(list, func(o experiment.Setting) bool { return o.Name == s.Name })
	}
	d, err := time.ParseDuration(s.Value) // also accepts "0"
	nonZeroDefaults := experiment.SettingsOf(membership.Config{}, profile)
	return err == nil && d == 0 && has(nonZeroDefaults) && !has(experiment.SettingsOf(cluster, profile))
}

// note prints a note, unless it has been printed before.
func (p *program) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.notes, text) {
		p.notes = append(p.notes, text)
		writeMessage(p.stderr, "note: "+text)
	}
}
