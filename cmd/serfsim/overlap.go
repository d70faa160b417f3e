package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"serf/agent/shared/file"
)

// This file keeps a command from overwriting its own input or results, or the results of any sweep.
// "sweep -to r -out r" would otherwise replace the results of hours by their page.

// usedFile is a file that a command reads or writes.
type usedFile struct {
	role string // the option that names the file, or one of the roles below
	path string
	info fs.FileInfo // of the file, or of its directory if newName is set; nil if neither exists
	// newName is the name that the file will get, if it does not exist yet.
	newName string
	// appended reports that the command only appends to the file, as to its standard output.
	appended bool
}

// Roles of the files that no option names.
const (
	roleSweep = "the sweep file"
	rolePart  = "the part"
)

// locate identifies the file at path, which need not exist.
func locate(role, path string) usedFile {
	f := usedFile{role: role, path: path}
	if info, err := os.Stat(path); err == nil {
		f.info = info
		return f
	}
	target, _ := file.Target(path) // a sweep creates the target of a link
	dir, name := filepath.Split(target)
	if info, err := os.Stat(dir + "."); err == nil {
		f.info, f.newName = info, name
	}
	return f
}

// locateOutput is like locate, for a file that the command writes.
func locateOutput(option, path string) usedFile {
	f := locate(option, path)
	f.appended = isDirect(path)
	return f
}

// overwrites reports whether writing to f would damage other.
func (f usedFile) overwrites(other usedFile) bool {
	if f.newName != other.newName || !os.SameFile(f.info, other.info) {
		return false
	}
	if f.role == "-to" && other.role == rolePart {
		return false // the merged results contain those of the part
	}
	isStored := f.info.Mode().IsRegular() || f.info.IsDir() // unlike a device or a pipe
	return isStored && !(f.appended && other.appended)
}

// resultsPrefix is how the results of every sweep begin.
const resultsPrefix = `{"sweep":{`

// replacesResults reports whether f is a page, trace or chart that would replace the results of a
// sweep. The file of -to is meant for results: sweep resumes them, and merge renews them.
func (f usedFile) replacesResults() bool {
	if f.role == "-to" || f.appended || f.info == nil || !f.info.Mode().IsRegular() {
		return false
	}
	old, err := os.Open(f.path)
	if err != nil {
		return false
	}
	defer old.Close()
	head := make([]byte, len(resultsPrefix))
	_, err = io.ReadFull(old, head)
	return err == nil && string(head) == resultsPrefix
}

// checkOverlap returns an error if an output of the command is also an input or another output, or
// holds the results of a sweep.
func (p *program) checkOverlap(c *cli.Context, charts ...chartFile) error {
	var used []usedFile
	for _, input := range p.inputs {
		used = append(used, p.locateInput(input))
	}
	check := func(output usedFile) error {
		if i := slices.IndexFunc(used, output.overwrites); i >= 0 {
			return badUsage(c, "%s %q would overwrite %s %q; choose another name",
				output.role, output.path, used[i].role, used[i].path)
		}
		if output.replacesResults() {
			return badUsage(c, "%s %q would overwrite the results of a sweep; "+
				"choose another name or remove the file", output.role, output.path)
		}
		return nil
	}
	for _, flag := range []string{"to", "trace", "figures", "out"} {
		if c.String(flag) == "" {
			continue
		}
		output := locateOutput("-"+flag, c.String(flag))
		if err := check(output); err != nil {
			return err
		}
		used = append(used, output)
	}
	for _, chart := range charts {
		if err := check(locateOutput("-figures", chart.path)); err != nil {
			return err
		}
	}
	return nil
}

// inputFile is a file that the command reads.
type inputFile struct{ role, path string }

// inputFiles returns the files that the command reads.
func inputFiles(c *cli.Context) (list []inputFile) {
	switch c.Command.Name {
	case "sweep":
		return []inputFile{{roleSweep, c.Args().First()}}
	case "merge":
		for _, path := range c.Args().Slice() {
			list = append(list, inputFile{rolePart, path})
		}
		return list
	}
	list = configFiles("-config", c.String("config"))
	for change := range strings.SplitSeq(c.String("compare"), ",") {
		if path, found := strings.CutPrefix(strings.TrimSpace(change), "config="); found {
			list = append(list, configFiles("-compare", path)...)
		}
	}
	return list
}

// locateInput is like locate. The sweep file "-" is the standard input, which can be a file too.
func (p *program) locateInput(input inputFile) usedFile {
	if input.role != roleSweep || input.path != "-" {
		return locate(input.role, input.path)
	}
	f := usedFile{role: input.role, path: input.path}
	if stdin, ok := p.stdin.(*os.File); ok {
		f.info, _ = stdin.Stat() // readSweep reports an input that cannot be read
	}
	return f
}

// configFiles returns the files of the agent configuration at path, which can be a directory.
func configFiles(option, path string) (list []inputFile) {
	info, err := os.Stat(path)
	if err != nil {
		return nil // loadConfig reports it
	}
	if !info.IsDir() {
		return []inputFile{{option, path}}
	}
	entries, _ := os.ReadDir(path)
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".json" {
			list = append(list, inputFile{option, filepath.Join(path, entry.Name())})
		}
	}
	return list
}
