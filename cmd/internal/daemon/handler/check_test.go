package handler

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMissingScriptIsFoundBeforeFirstEvent(t *testing.T) {
	dir := t.TempDir()
	plain := filepath.Join(dir, "plain")
	if err := os.WriteFile(plain, []byte("#!/bin/sh\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for script, want := range map[string]error{
		"/bin/sh -c true":                  nil,
		"/no/such/script":                  fs.ErrNotExist,
		"  /no/such/script with arguments": fs.ErrNotExist,
		plain + " x":                       fs.ErrPermission,
		"no-such-command":                  nil, // may be a command of the shell
		"$HOME/no/such/script":             nil,
		"A=/b true":                        nil,
		"'/no/such/a b'":                   nil,
		"":                                 nil,

		"timeout -k 2 600 flock -o /run/lock /no/such/script": fs.ErrNotExist,
		"timeout 5 " + plain:                  fs.ErrPermission,
		"sudo -n timeout 5 /no/such/script":   fs.ErrNotExist,
		"sudo -n -u app " + plain:             nil, // the rights are those of another user
		"flock /run/lock -c /no/such/script":  nil,
		"timeout --unknown 5 /no/such/script": nil,
		"timeout $LIMIT /no/such/script":      nil,
		"timeout 5":                           nil,
		"echo 5 /no/such/script":              nil,
	} {
		if err := (Handler{Script: script}).Check(); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", script, err, want)
		}
	}
}

func TestCheckExplainsWhyScriptCannotRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"handler.sh": "#!/bin/sh\n", "windows.sh": "#!/bin/sh\r\ntrue\r\n", "marked.sh": "\uFEFF#!/bin/sh\n", "true": "#!/bin/sh\n",
		"old.sh": "#! /opt/no/ruby -w\n", "env.sh": "#!/usr/bin/env no-python\n", "found.sh": "#!/usr/bin/env sh\n", "text.sh": "true\n",
	} {
		if err := os.WriteFile(name, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("plain.sh", []byte("#!/bin/sh\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for script, want := range map[string]string{
		"./plain.sh now": "permission denied; make it executable with chmod +x",
		"handler.sh now": "it is not in PATH; write ./handler.sh for the file in the working directory",
		"./handler.sh":   "",
		"true":           "",
		"./windows.sh":   "the file has Windows line endings; save it with Unix line endings",
		"./old.sh":       "its interpreter /opt/no/ruby does not exist",
		"./env.sh":       "its interpreter no-python is not in PATH",
		"./found.sh":     "",
		"./text.sh":      "",
		"Run:a=x":        "a filter starts with user:, query:, run: or release:, in lower case and without spaces",
		"a:b --env=x":    "",
		"URL=http://h?=": "",
		"./marked.sh":    "the file begins with a byte order mark; save it as UTF-8 without one",
	} {
		err := (Handler{Script: script}).Check()
		if (want == "" && err != nil) || (want != "" && (err == nil || !strings.HasSuffix(err.Error(), " cannot be run: "+want))) {
			t.Errorf("%q: got %v, want %q", script, err, want)
		}
	}
}

// The syntax test reads the script from standard input, where a leading "-" is not an option.
func TestLeadingDashIsNotASyntaxError(t *testing.T) {
	if err := (Handler{Script: "-v; true"}).Check(); err != nil {
		t.Error(err)
	}
}
