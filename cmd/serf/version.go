package main

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/membership"
)

// devVersion is the version of a build without a tag. It must sort above HashiCorp Serf's versions,
// because apt would otherwise replace our package with Debian's package of the same name.
const devVersion = "1.0.0-dev"

// version is the version of this program, without a leading "v". The linker can set it:
// -ldflags "-X main.version=1.2.3". Otherwise it is the one that the go command recorded.
var version = devVersion

func init() {
	if version != devVersion {
		return
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		version = moduleVersion(recordedVersion(info))
	}
}

// recordedVersion returns the version of the module that contains this program. That is not the
// main module of a project that uses the program as a tool.
func recordedVersion(info *debug.BuildInfo) string {
	path := strings.TrimSuffix(info.Path, "/cmd/serf")
	for _, m := range info.Deps {
		if m.Path == path {
			if m.Replace != nil {
				m = m.Replace
			}
			return m.Version
		}
	}
	return info.Main.Version
}

// moduleVersion returns the version for one that the go command derived from a git tag or a commit.
func moduleVersion(recorded string) string {
	if recorded == "" || recorded == "(devel)" {
		return devVersion
	}
	if commit, ok := strings.CutPrefix(recorded, "v0.0.0-"); ok { // no tag before this commit
		return devVersion + "." + commit
	}
	return strings.TrimPrefix(recorded, "v")
}

func (p *program) versionCommand() *cli.Command {
	return &cli.Command{
		Name:      "version",
		Usage:     "Print the version",
		UsageText: "serf version",
		Description: "Print the program version and the supported protocol versions. With " +
			"-format=json, print a JSON object.",
		SkipFlagParsing: true,
		Action: func(c *cli.Context) error {
			if !jsonWanted(c.Args().Slice()) {
				p.printVersion()
				return nil
			}
			return writeJSON(p.stdout, map[string]any{
				"version":      version,
				"protocol":     membership.ProtocolVersionMax,
				"protocol_min": membership.ProtocolVersionMin,
			})
		},
	}
}

// printVersion prints two lines. Install scripts search the first one for "Serf v", as versions of
// HashiCorp Serf up to 0.8.2 printed it.
func (p *program) printVersion() {
	fmt.Fprintf(p.stdout, "Serf v%s\nAgent Protocol: %d (Understands back to: %d)\n",
		strings.TrimPrefix(version, "v"), membership.ProtocolVersionMax, membership.ProtocolVersionMin)
}
