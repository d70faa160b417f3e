package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"serf/agent/shared/file"
)

// FileBytesMax is the maximum size of a configuration file. It is far more than any sensible file
// needs, and keeps a wrong path from filling the memory.
const FileBytesMax = 8 << 20

// dirFilesMax is the maximum number of configuration files in a directory. Each file can name one
// that the agent writes, which must be compared with all the others.
const dirFilesMax = 10_000

// Load merges the files and directories at paths, in this order, and then overrides, such as those
// of the environment and the command line, onto Default. In a directory, it reads the files whose
// names end in ".json", in the byte order of their names, and no subdirectories. It skips the
// keyring file, the tags file and the snapshot there. The error has a part for each file that
// cannot be read or decoded. A secret in place of a path is replaced by file.Redacted.
func Load(paths []string, overrides ...Layer) (Config, error) {
	overrides = slices.Clone(overrides)
	for i, l := range overrides {
		overrides[i] = l.redacted()
	}
	inputs, ignored := withoutOwnFiles(readConfigs(paths), overrides)
	var errs []error
	for _, f := range inputs {
		ignored, errs = append(ignored, f.warnings...), append(errs, f.err)
	}
	if err := errors.Join(errs...); err != nil {
		return Config{}, err
	}
	layers := layersOf(inputs)
	c := Default().Merge(slices.Concat(layers, overrides)...)
	if err := c.checkOwnFiles(inputs); err != nil {
		return Config{}, err
	}
	c.SwitchedOff = switchedOff(layers, overrides)
	for _, f := range inputs {
		if len(f.warnings) > 0 {
			c.skipped = append(c.skipped, protectionsIn(f.path, "put the setting once, before the } that closes the JSON object")...)
		}
	}
	for _, path := range paths {
		warnings, misnamed := c.ignoredFiles(path, paths)
		ignored = append(ignored, warnings...)
		for _, path := range misnamed {
			c.skipped = append(c.skipped, protectionsIn(path, "convert that file to JSON and give it a .json extension, or move it elsewhere")...)
		}
	}
	c.Ignored = append(ignored, c.ignoredValues(layers, overrides)...)
	return c, nil
}

// configFile is the result of reading a file as a configuration.
type configFile struct {
	path     string
	inDir    bool // only its directory was named
	layer    Layer
	warnings []string
	err      error
}

// readConfigs reads the files and directories at paths.
func readConfigs(paths []string) (inputs []configFile) {
	for _, path := range paths {
		path = file.Redact(path) // it may be the configuration itself, with its secrets
		files, err := filesOf(path)
		if err != nil {
			inputs = append(inputs, configFile{path: path, err: err})
		}
		for _, name := range files {
			f := configFile{path: name, inDir: name != path}
			if f.inDir && file.IsPipe(name) { // without a writer, it would block all later reloads
				f.err = readError(name, errors.New("not a regular file; remove it from the directory"))
			} else {
				f.layer, f.warnings, f.err = readConfig(name)
			}
			inputs = append(inputs, f)
		}
	}
	return inputs
}

func layersOf(inputs []configFile) (layers []Layer) {
	for _, f := range inputs {
		layers = append(layers, f.layer)
	}
	return layers
}

// filesOf returns path, or the sorted configuration files if path is a directory.
func filesOf(path string) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, readError(path, err)
	}
	if !info.IsDir() {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, readError(path, err)
	}
	var files []string
	for _, e := range entries {
		if file := filepath.Join(path, e.Name()); strings.HasSuffix(file, ".json") && !isDir(file) {
			files = append(files, file)
		}
		if len(files) > dirFilesMax {
			return nil, readError(path, fmt.Errorf("the directory has more than %d *.json files", dirFilesMax))
		}
	}
	return files, nil
}

// isDir follows symbolic links. It returns false after an error, which reading the file then
// reports.
func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// readConfig returns the values of a file, and warnings about its text that has no effect.
func readConfig(path string) (Layer, []string, error) {
	content, err := file.Read(path, FileBytesMax)
	if err != nil {
		return nil, nil, readError(path, err)
	}
	l, err := decode(content)
	if err != nil {
		return nil, nil, scriptError("Error decoding '%s': %w", path, err)
	}
	return l.redacted(), ignoredText(path, content), nil
}

// readError returns the error for a path that cannot be read. It always looks like an error of
// opening the file.
func readError(path string, err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok && pathErr.Op == "stat" {
		err = &fs.PathError{Op: "open", Path: path, Err: pathErr.Err}
	}
	return scriptError("Error reading '%s': %w", path, err)
}
