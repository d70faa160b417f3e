//go:build unix

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// switchSource is the package that the mutated code imports from switchFolder.
//
//go:embed testdata/planted.go
var switchSource []byte

const switchFolder = "swim/planted"

// idsPerPackage gives each package its own range of IDs. A change in one package then leaves the
// others in the build cache.
const idsPerPackage = 1 << 13

// testCode matches the files that only serve tests.
var testCode = regexp.MustCompile(`test/|/invariants\w*\.go$|^broadcast/check\.go$`)

// plant writes the sources with all mutations to dir. overlay is a file for the option -overlay of
// the go command.
func plant(ctx context.Context, dir, tags string, areas []area) (all []mutation, overlay string, err error) {
	sources := map[string][]byte{switchFolder + "/planted.go": switchSource}
	firstID, isPlanted := 0, make(map[string]bool)
	for _, a := range areas {
		args := []string{"list", "-tags", tags, "-f", `{{.ImportPath}} {{join .GoFiles " "}}`}
		for p := range strings.FieldsSeq(a.packages) {
			args = append(args, "./"+p)
		}
		list, err := goCommand(ctx, args...)
		if err != nil {
			return nil, "", err
		}
		for line := range strings.Lines(list) {
			fields := strings.Fields(strings.TrimPrefix(line, "serf/"))
			if isPlanted[fields[0]] {
				continue // a package belongs to the first area that includes it
			}
			isPlanted[fields[0]] = true
			firstID += idsPerPackage
			mutations, err := plantPackage(sources, fields[0], fields[1:], firstID)
			if err != nil {
				return nil, "", err
			}
			for _, m := range mutations {
				m.suites = a.suitesOf(fields[0])
				all = append(all, m)
			}
		}
	}
	overlay, err = writeOverlay(dir, sources)
	return all, overlay, err
}

// plantPackage adds the mutated files of a package to sources.
func plantPackage(sources map[string][]byte, folder string, files []string, firstID int) (all []mutation, err error) {
	for _, file := range files {
		name := path.Join(folder, file)
		if testCode.MatchString(name) {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		mutations, planted, err := mutate(name, source, firstID+len(all))
		if err != nil {
			return nil, err
		}
		all, sources[name] = append(all, mutations...), planted
	}
	if len(all) > idsPerPackage {
		return nil, fmt.Errorf("%s has %d mutations, more than idsPerPackage", folder, len(all))
	}
	return all, nil
}

func writeOverlay(dir string, sources map[string][]byte) (overlay string, err error) {
	replace := make(map[string]string)
	for name, source := range sources {
		replace[name] = filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(replace[name], source, 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}

func goCommand(ctx context.Context, args ...string) (output string, err error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out), nil
}
