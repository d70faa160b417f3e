package sshsig

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// This file explains the effect of an allowed signers file.

// WhyNot returns why the first line with one of these keys does not allow the namespace at the
// given time, or "" if there is no such line.
func (s *Signers) WhyNot(fingerprints []string, namespace string, now time.Time) string {
	for _, line := range s.lines {
		if obstacle := line.obstacle(namespace, now); obstacle != "" && slices.Contains(fingerprints, line.fingerprint) {
			return fmt.Sprintf("line %d of allowed_signers_file %s", line.number, obstacle)
		}
	}
	return ""
}

// Rights describes for each valid line which of the handlers it allows now, as "PATH:LINE: text".
func (s *Signers) Rights(handlers []string, now time.Time) (texts []string) {
	for _, line := range s.lines {
		allowed := slices.DeleteFunc(slices.Clone(handlers), func(name string) bool { return line.obstacle("serf:"+name, now) != "" })
		text := "may run " + strings.Join(allowed, ", ")
		switch {
		case len(handlers) == 0:
			text = "cannot run anything: there is no run: handler"
		case len(allowed) == 0:
			text = "cannot run anything: the line " + line.obstacle("serf:"+handlers[0], now)
		case !line.before.IsZero():
			text += " until " + line.before.Format(timeLayout)
		}
		texts = append(texts, fmt.Sprintf("%s:%d: %s %s", s.path, line.number, line.name, text))
	}
	return texts
}

// Allows reports whether any key may start the handler now.
func (s *Signers) Allows(handler string, now time.Time) bool {
	for _, line := range s.lines {
		if line.obstacle("serf:"+handler, now) == "" {
			return true
		}
	}
	return false
}

// OtherEditors describes the users besides root and the user of this process who can replace the
// file at path, and so allow any key. It returns "" if it finds none.
func OtherEditors(path string) string {
	path, err := filepath.Abs(path)
	if err != nil || runtime.GOOS == "windows" {
		return ""
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			return ""
		}
		if info.Mode()&(os.ModeSticky|0o002) == 0o002 {
			return "all users, who can write to " + path
		}
		if uid := owner(info); uid != 0 && uid != os.Geteuid() {
			return fmt.Sprintf("the user with ID %d, who owns %s", uid, path)
		}
	}
	return ""
}
