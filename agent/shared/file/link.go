package file

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// linksMax is the maximum number of links to missing files that Target follows. Linux has the same
// limit.
const linksMax = 40

// Target returns the file that path refers to. Unlike filepath.EvalSymlinks, it also follows links
// to missing files. If path is neither a link nor an existing file, Target returns it unchanged,
// unless a ".." in it follows a link.
func Target(path string) (string, error) {
	next := path
	for range linksMax {
		if target, err := filepath.EvalSymlinks(next); err == nil {
			return target, nil
		}
		link, err := os.Readlink(next)
		if err != nil {
			if hasDotDot(next) && withRealDir(next) != withRealDir(filepath.Clean(next)) {
				next = withRealDir(next)
			}
			return next, nil
		}
		if !filepath.IsAbs(link) {
			// Without filepath.Join: it would remove ".." after a directory that is itself a link.
			dir, _ := filepath.Split(next)
			link = dir + link
		}
		next = withRealDir(link)
	}
	return "", &fs.PathError{Op: "open", Path: path, Err: syscall.ELOOP}
}

func hasDotDot(path string) bool {
	return slices.Contains(strings.Split(filepath.ToSlash(path), "/"), "..")
}

// withRealDir resolves the directory of path, if that directory exists. Callers of Target use
// filepath.Dir, which finds the wrong directory if ".." follows a link.
func withRealDir(path string) string {
	dir, name := filepath.Split(path)
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return filepath.Join(resolved, name)
	}
	return path
}
