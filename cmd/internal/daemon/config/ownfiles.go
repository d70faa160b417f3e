package config

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"serf/agent/journal"
	"serf/agent/shared/file"
)

// This file keeps the files that the agent writes apart from those that it reads. Otherwise the
// first start would succeed, and the next one would fail.

// ownFiles are the files that the agent writes.
type ownFiles []ownFile

type ownFile struct {
	key string // name of the key that makes the agent write it
	place
}

func (c Config) ownFiles() ownFiles {
	paths := make(Layer)
	for _, k := range keys {
		if k.writes != nil {
			paths[k.name] = k.in(&c).String()
		}
	}
	return ownFilesOf(paths)
}

// ownFilesOf returns the files that any of the layers makes the agent write.
func ownFilesOf(layers ...Layer) (own ownFiles) {
	seen := make(map[[2]string]bool)
	for _, l := range layers {
		for _, k := range keys {
			path, _ := l[k.name].(string)
			if k.writes == nil || path == "" || seen[[2]string{k.name, path}] {
				continue
			}
			seen[[2]string{k.name, path}] = true
			for _, suffix := range k.writes {
				own = append(own, ownFile{k.name, placeOf(path + suffix)})
			}
		}
	}
	return own
}

// keyOf returns the key that makes the agent write the file at path, or "". It ignores the key
// called except.
func (o ownFiles) keyOf(path, except string) string {
	if len(o) == 0 {
		return ""
	}
	place := placeOf(path)
	for _, own := range o {
		if own.key != except && own.is(place) {
			return own.key
		}
	}
	return ""
}

// place is where a path leads. The zero place is not the same as any other.
type place struct {
	file, dir fs.FileInfo // nil if it does not exist
	name      string      // in dir
}

func placeOf(path string) place {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return place{} // such as /dev/null
	}
	target, err := file.Target(path)
	if err != nil {
		return place{}
	}
	info, _ := os.Stat(target)
	dir, name := filepath.Split(target)
	dirInfo, _ := os.Stat(dir + ".")
	return place{info, dirInfo, name}
}

// is reports whether two places are one regular file, or will be when it has been created.
func (p place) is(other place) bool {
	return os.SameFile(p.file, other.file) || (p.name == other.name && os.SameFile(p.dir, other.dir))
}

// withoutOwnFiles returns inputs without the files of directories that the agent has written.
// warnings names those of them that look like a configuration.
func withoutOwnFiles(inputs []configFile, overrides []Layer) (rest []configFile, warnings []string) {
	// Tags can have the names of keys, so a file that may be the tags file excludes no other.
	all, trusted := ownFilesOf(slices.Concat(layersOf(inputs), overrides)...), slices.Clone(overrides)
	for _, f := range inputs {
		if all.keyOf(f.path, "") == "" {
			trusted = append(trusted, f.layer)
		}
	}
	own := ownFilesOf(trusted...)
	for _, f := range inputs {
		_, hasRole := f.layer["role"] // the usual tag
		isConfig := len(f.layer) > 1 || (len(f.layer) == 1 && !hasRole)
		name := own.keyOf(f.path, "")
		isOwn := f.inDir && name != ""
		switch {
		case !isOwn || (isConfig && name != "tags_file"):
			rest = append(rest, f)
		case isConfig:
			warnings = append(warnings, fmt.Sprintf("%s is not read as configuration, because it is the tags file; if it "+
				"is a configuration file, set %s to a different path", journal.QuoteUnprintable(f.path), keyNamed(name).displayName()))
		}
	}
	return rest, warnings
}

// checkOwnFiles returns an error if the agent would write to one of inputs, or to the file of
// another key.
func (c Config) checkOwnFiles(inputs []configFile) (err error) {
	own := c.ownFiles()
	check := func(path, key, what string) {
		if name := own.keyOf(path, key); name != "" && err == nil {
			err = fmt.Errorf("%s would overwrite %q, which is %s; give '%s' its own file",
				keyNamed(name).displayName(), path, what, name)
		}
	}
	for _, f := range inputs {
		check(f.path, "", "a configuration file")
	}
	for _, k := range keys {
		if path, ok := k.field(&c).(*string); ok && k.isPath() && *path != "" {
			check(*path, k.name, "the file for "+k.displayName())
		}
	}
	return err
}
