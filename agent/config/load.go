package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"serf/agent/file"
)

// FileBytesMax is the maximum size of a configuration or keyring file. It is far more than any
// sensible file needs, and keeps a wrong path from filling the memory.
const FileBytesMax = 8 << 20

// Load merges the files and directories at paths, in this order, and then overrides, such as those
// of the environment and the command line, onto Default. In a directory, it reads the files whose
// names end in ".json", in the byte order of their names, and no subdirectories. The error has a
// part for each file that cannot be read or decoded.
func Load(paths []string, overrides ...Layer) (Config, error) {
	var layers []Layer
	var errs []error
	var ignored []string
	for _, path := range paths {
		files, err := filesOf(path)
		errs = append(errs, err)
		for _, file := range files {
			l, warnings, err := readConfig(file)
			layers, ignored, errs = append(layers, l), append(ignored, warnings...), append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return Config{}, err
	}
	c := Default().Merge(slices.Concat(layers, overrides)...)
	c.SwitchedOff = switchedOff(layers, overrides)
	for _, path := range paths {
		ignored = append(ignored, c.ignoredFiles(path, paths)...)
	}
	c.Ignored = append(ignored, c.ignoredValues(layers, overrides)...)
	return c, nil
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
	return l, ignoredText(path, content), nil
}

// readError returns the error for a path that cannot be read. It always looks like an error of
// opening the file.
func readError(path string, err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok && pathErr.Op == "stat" {
		err = &fs.PathError{Op: "open", Path: path, Err: pathErr.Err}
	}
	return scriptError("Error reading '%s': %w", path, err)
}
