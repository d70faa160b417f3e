package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"serf/agent/file"
	"serf/agent/journal"
)

// This file keeps the files that the agent writes apart from those that it reads. Otherwise the
// first start would succeed, and the next one would fail.

// ownFiles holds paths that the agent writes, by the name of their key.
type ownFiles Layer

func (c Config) ownFiles() ownFiles {
	own := make(ownFiles)
	for _, k := range keys {
		if k.writes != nil {
			own[k.name] = k.in(&c).String()
		}
	}
	return own
}

// keyOf returns the key that makes the agent write the file at path, or "". It ignores the key
// called except.
func (o ownFiles) keyOf(path, except string) string {
	for _, k := range keys {
		own, _ := o[k.name].(string)
		if own == "" || k.name == except {
			continue
		}
		if slices.ContainsFunc(k.writes, func(suffix string) bool { return samePlace(own+suffix, path) }) {
			return k.name
		}
	}
	return ""
}

// samePlace reports whether two paths lead to one regular file, or will when it has been created.
func samePlace(a, b string) bool {
	if info, err := os.Stat(a); err == nil && !info.Mode().IsRegular() {
		return false // such as /dev/null
	}
	a, errA := file.Target(a)
	b, errB := file.Target(b)
	dirA, nameA := filepath.Split(a)
	dirB, nameB := filepath.Split(b)
	if errA != nil || errB != nil {
		return false
	}
	return sameFile(a, b) || (nameA == nameB && sameFile(dirA+".", dirB+"."))
}

// withoutOwnFiles returns inputs without the files of directories that the agent has written.
// warnings names those of them that look like a configuration.
func withoutOwnFiles(inputs []configFile, overrides []Layer) (rest []configFile, warnings []string) {
	keyIn := func(layers []Layer, f configFile) string {
		for _, l := range layers {
			if name := ownFiles(l).keyOf(f.path, ""); name != "" {
				return name
			}
		}
		return ""
	}
	// Tags can have the names of keys, so a file that may be the tags file excludes no other.
	all, trusted := slices.Concat(layersOf(inputs), overrides), slices.Clone(overrides)
	for _, f := range inputs {
		if keyIn(all, f) == "" {
			trusted = append(trusted, f.layer)
		}
	}
	for _, f := range inputs {
		_, hasRole := f.layer["role"] // the usual tag
		isConfig := len(f.layer) > 1 || (len(f.layer) == 1 && !hasRole)
		name := keyIn(trusted, f)
		isOwn := f.inDir && name != ""
		switch {
		case !isOwn || (isConfig && name != "tags_file"):
			rest = append(rest, f)
		case isConfig:
			warnings = append(warnings, fmt.Sprintf("%s is not read as a configuration, because it is the tags file; "+
				"if it is a configuration, give %s another path", journal.QuoteUnprintable(f.path), keyNamed(name).displayName()))
		}
	}
	return rest, warnings
}

// checkOwnFiles returns an error if the agent would write to one of inputs, or to the file of
// another key.
func (c Config) checkOwnFiles(inputs []configFile) (err error) {
	check := func(path, key, what string) {
		if name := c.ownFiles().keyOf(path, key); name != "" && err == nil {
			err = fmt.Errorf("%s would overwrite %q, which is %s; give '%s' a file of its own",
				keyNamed(name).displayName(), path, what, name)
		}
	}
	for _, f := range inputs {
		check(f.path, "", "a configuration file")
	}
	for _, k := range keys {
		if path, ok := k.field(&c).(*string); ok && k.isPath() && *path != "" {
			check(*path, k.name, "the file of "+k.displayName())
		}
	}
	return err
}
