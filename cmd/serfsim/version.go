package main

import (
	"runtime/debug"
	"strings"

	"serf/agent/journal"
)

// version is the version of this program, which reports contain. The linker can set it:
// -ldflags "-X main.version=1.2.3". Otherwise it is the one that the go command recorded, or empty.
var version string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && version == "" && info.Main.Version != "(devel)" {
		version = strings.TrimPrefix(info.Main.Version, "v")
	}
}

// commandLine returns the command with these arguments, quoted for a shell.
func commandLine(args []string) string {
	var line strings.Builder
	line.WriteString("serfsim")
	for _, a := range args {
		line.WriteString(" " + journal.ShellWord(a))
	}
	return line.String()
}
