package sshsig

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func TestEffectOfEachLineIsDescribed(t *testing.T) {
	key, now := sshsigtest.NewKey(), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for line, want := range map[string]string{
		`ci namespaces="serf:deploy" KEY`: "may run deploy",
		`ci KEY namespaces="serf:deploy"`: "may run deploy, sh",
		`ci namespaces="*,!sh" KEY`:       "may run deploy, sh",
		`ci valid-before="20310101Z" KEY`: "may run deploy, sh until 2031-01-01 00:00:00 UTC",
		`ci valid-before="20200101Z" KEY`: "cannot run anything: the line expired at 2020-01-01 00:00:00 UTC",
		`ci valid-after="20310101Z" KEY`:  "cannot run anything: the line is not valid before 2031-01-01 00:00:00 UTC",
		`ci namespaces="git" KEY`:         `cannot run anything: the line has namespaces="git", which does not allow serf:deploy`,
	} {
		s := parseSigners("f", []byte("# keys\n"+strings.ReplaceAll(line, "KEY", key.Line())))
		if got := s.Rights([]string{"deploy", "sh"}, now); !slices.Equal(got, []string{"f:2: ci " + want}) {
			t.Errorf("%s: got %q, want %s", line, got, want)
		}
		why := ""
		if obstacle, denies := strings.CutPrefix(want, "cannot run anything: the line "); denies {
			why = "line 2 of allowed_signers_file " + obstacle
		}
		if got := s.WhyNot([]string{key.Fingerprint()}, "serf:deploy", now); got != why || s.WhyNot([]string{"other"}, "serf:deploy", now) != "" {
			t.Errorf("%s: got %q, want %q for this key only", line, got, why)
		}
	}
}

func TestWritableDirectoryHasOtherEditors(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "allowed")
	testutil.WriteFile(t, path, "")
	for mode, want := range map[os.FileMode]string{0o755: "", 0o777 | os.ModeSticky: "", 0o777: "all users, who can write to " + dir} {
		testutil.Require(t, os.Chmod(dir, mode))
		if got := OtherEditors(path); got != want {
			t.Errorf("%v: got %q, want %q", mode, got, want)
		}
	}
}

func TestHandlerNeedsOneLineThatAllowsIt(t *testing.T) {
	s := parseSigners("f", []byte(`ci namespaces="serf:deploy" `+sshsigtest.NewKey().Line()))
	testutil.Want(t, "deploy", s.Allows("deploy", time.Now()), true)
	testutil.Want(t, "sh", s.Allows("sh", time.Now()), false)
	testutil.Want(t, "no handler", s.Rights(nil, time.Now())[0], "f:1: ci cannot run anything: there is no run: handler")
}

func TestOwnerOfTheFileIsAnotherEditor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "allowed")
	testutil.Want(t, "missing file", OtherEditors(path), "")
	testutil.WriteFile(t, path, "")
	if os.Getuid() == 0 { // only root can change the owner of a file
		testutil.Require(t, os.Chown(path, 12, -1))
		testutil.Want(t, "editors", OtherEditors(path), "the user with ID 12, who owns "+path)
	}
}
