package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/config"
	"serf/membership"
	"serf/sim/experiment"
)

func configFlag() cli.Flag {
	return &cli.StringFlag{Name: "config", DefaultText: "none", Usage: "use the profile and timing of this agent configuration (file or directory)"}
}

// useConfig sets the profile and the settings in params to those of an agent with the configuration
// at path. Without a path it returns false.
func useConfig(params *experiment.Params, path string) (used bool, err error) {
	if path == "" {
		return false, nil
	}
	profile, cluster, err := loadConfig(path)
	if err == nil {
		params.Profile, params.Settings = profile, experiment.SettingsOf(cluster, profile)
	}
	return err == nil, err
}

// loadConfig returns the profile and the timing of an agent with the configuration at path. It
// neither resolves names nor opens sockets.
func loadConfig(path string) (profile string, cluster membership.Config, err error) {
	loaded, err := config.Load([]string{path}, nil)
	if err == nil {
		err = loaded.SetDefaultNodeName()
	}
	if err != nil {
		return "", cluster, err
	}
	agent, err := loaded.Agent(config.Resolved{}, nil, nil)
	return loaded.Profile, agent.Cluster, err
}

// otherKeys are the configuration keys of the protocol parameters that agents call differently.
var otherKeys = map[string]string{
	"packet_bytes_max":                "packet_size_limit",
	"enable_name_conflict_resolution": "disable_name_resolution",
}

// noteMissingKeys marks the protocol parameters in -set and -compare that are not keys of
// agents.
func (p *program) noteMissingKeys(c *cli.Context) {
	var given []string
	for change := range strings.SplitSeq(c.String("set")+","+c.String("compare"), ",") {
		name, _, _ := strings.Cut(change, "=")
		given = append(given, strings.TrimSpace(name))
	}
	for _, name := range experiment.SettingNames() {
		switch {
		case !slices.Contains(given, name) || slices.Contains(config.Variables(), config.EnvPrefix+strings.ToUpper(name)):
		case otherKeys[name] != "":
			fmt.Fprintf(p.stderr, "note: agents set %s with the key %s\n", name, otherKeys[name])
		default:
			fmt.Fprintf(p.stderr, "note: agents cannot set %s; only Go programs can\n", name)
		}
	}
}
