package render

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"serf/agent/shared/file"
)

// This file has the places of the lock and the state.

const (
	lockExtension, stateExtension = ".lock", ".serf"
	// systemCaddyfile is the configuration of Caddy's packages.
	systemCaddyfile = "/etc/caddy/Caddyfile"
)

// hiddenPath returns the path of a file in the directory of out. Most programs that read all files
// of a directory skip those with a leading dot or an unknown extension.
func hiddenPath(out, extension string) string {
	return filepath.Join(filepath.Dir(out), "."+filepath.Base(out)+extension)
}

func statePath(out string) string { return hiddenPath(out, stateExtension) }

// hiddenBase returns the path from which those of the hidden files of out are derived. It is out,
// unless Caddy would import them, and then reject its configuration. In that case, the files of
// sites/web are those of sites.web. The error is a warning that they cannot be kept there.
func hiddenBase(out string) (string, error) {
	path, err := filepath.Abs(out)
	if err != nil {
		return out, nil
	}
	pattern := caddyImportOf(hiddenPath(path, lockExtension))
	if pattern == "" {
		return out, nil
	}
	base := filepath.Dir(path) + "." + filepath.Base(path)
	parent, err := os.Stat(filepath.Dir(base))
	isSafe := err == nil && parent.Mode()&0o002 == 0 // otherwise any user could plant a list
	if isSafe && file.CheckCreate(base) == nil && caddyImportOf(hiddenPath(base, lockExtension)) == "" {
		return base, nil
	}
	return out, fmt.Errorf("a Caddyfile imports %s, so Caddy may reject %s; %s", pattern, hiddenPath(path, lockExtension), narrowPattern)
}

const narrowPattern = "make it read only files with the same extension as -out, such as *.conf instead of *"

// caddyImportOf returns the pattern with which a Caddyfile imports path, or "". It looks at the
// directories above path, and at systemCaddyfile.
func caddyImportOf(path string) string {
	caddyfiles := []string{systemCaddyfile}
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		caddyfiles = append(caddyfiles, filepath.Join(filepath.Dir(dir), "Caddyfile"))
	}
	for _, caddyfile := range caddyfiles {
		if info, err := os.Stat(caddyfile); err != nil || !info.Mode().IsRegular() {
			continue
		}
		text, _ := file.ReadText(caddyfile, templateBytesMax) // empty if it cannot be read
		for line := range strings.Lines(string(text)) {
			words := strings.Fields(line)
			if len(words) < 2 || words[0] != "import" {
				continue
			}
			pattern := filepath.Clean(strings.Trim(words[1], "\"`"))
			if !filepath.IsAbs(pattern) {
				pattern = filepath.Join(filepath.Dir(caddyfile), pattern)
			}
			if matches, _ := filepath.Match(pattern, path); matches {
				return pattern
			}
		}
	}
	return ""
}

// explainHidden adds advice to the error of a reload that names a hidden file of out.
func explainHidden(err error, out string) error {
	for _, extension := range []string{lockExtension, stateExtension} {
		if err != nil && strings.Contains(err.Error(), filepath.Base(hiddenPath(out, extension))) {
			return fmt.Errorf("%w; the program is reading this command's hidden files: %s", err, narrowPattern)
		}
	}
	return err
}

// lock keeps a second command away from out, also one that reaches it through a symbolic link. Each
// would keep replacing the text of the other.
func lock(out string) (unlock func(), _ error) {
	var held []*os.File
	unlock = func() {
		for _, f := range held {
			closeLocked(f)
		}
	}
	target, err := file.Target(out)
	if err != nil {
		target = out // the writes report it
	}
	for _, name := range []string{out, target} {
		base, risk := hiddenBase(name)
		usual, create := hiddenPath(name, lockExtension), os.O_CREATE
		if risk != nil && name != out {
			create = 0 // the link may be there to keep the hidden files away from Caddy
		}
		// A command that started before Caddy imported the directory has the usual lock.
		if !take(&held, hiddenPath(base, lockExtension), create) || !take(&held, usual, 0) {
			unlock()
			return nil, fmt.Errorf("another serf render is already writing %q; run only one process per file", out)
		}
		// A file with content is not a lock of this command.
		if info, err := os.Stat(usual); base != name && err == nil && info.Size() == 0 {
			_ = os.Remove(usual)
		}
	}
	return unlock, nil
}

// take locks a file and adds it to held. It returns false only if another process has the lock.
func take(held *[]*os.File, path string, flag int) bool {
	f, err := os.OpenFile(path, os.O_RDWR|flag, 0o600)
	if err != nil {
		return true // a full disk must not prevent the start, and the writes report it
	}
	info, _ := f.Stat()
	isHeld := slices.ContainsFunc(*held, func(other *os.File) bool {
		otherInfo, _ := other.Stat()
		return os.SameFile(info, otherInfo)
	})
	*held = append(*held, f)
	return isHeld || tryLock(f)
}
