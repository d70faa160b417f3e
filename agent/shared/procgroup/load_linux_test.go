package procgroup

import (
	"bytes"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent/shared/diskwait"
	"serf/sim/testutil"
)

// writeProgram creates an executable file, and returns its path.
func writeProgram(t *testing.T, dir, name, content string) string {
	// The file cannot be executed while a fork of a parallel test has it open for writing.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path := filepath.Join(dir, name)
	testutil.Require(t, os.WriteFile(path, []byte(content), 0o755))
	return path
}

// outputOf runs a command as checks do, but also keeps the terminal of the test.
func outputOf(t *testing.T, words ...string) (string, error) {
	cmd, err := Command(t.Context(), words)
	if err != nil {
		return "", err
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// shellBinary returns the content of /bin/sh, and the path of its dynamic loader with its offset.
func shellBinary(t *testing.T) (content, loader string, loaderAt int) {
	b, err := os.ReadFile("/bin/sh")
	testutil.Require(t, err)
	f, err := elf.NewFile(bytes.NewReader(b))
	testutil.Require(t, err)
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			name, _ := io.ReadAll(p.Open())
			return string(b), strings.TrimRight(string(name), "\x00"), int(p.Off)
		}
	}
	testutil.NeedFeature(t, "a dynamic /bin/sh", errors.New("it has no loader"))
	return "", "", 0
}

func overwrite(content string, at int, with string) string {
	return content[:at] + with + content[at+len(with):]
}

func TestFileThatCannotStartNeverRunsInAShell(t *testing.T) {
	dir := t.TempDir()
	sh, loader, loaderAt := shellBinary(t)
	text, foreign := writeProgram(t, dir, "text", "exit 0\n"), writeProgram(t, dir, "foreign", overwrite(sh, 18, "\xfe\xfe"))
	testutil.WriteFile(t, filepath.Join(dir, "data"), "#!/bin/sh\n")
	testutil.Require(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o755))
	causes := map[string]string{
		text: "", foreign: "", dir: "", dir + "/missing": "", dir + "/data": "", dir + "/data/below": "", dir + "/pipe": "",
	}
	for _, c := range []struct{ name, content, cause string }{
		{"empty", "", ""},
		{"no interpreter", "#!\nexit 0\n", ""},
		{"long interpreter", "#!" + strings.Repeat("/", headBytes) + "bin/sh\nexit 0\n", ""},
		{"text as interpreter", "#!" + text + "\nexit 0\n", ""},
		{"foreign interpreter", "#!" + foreign + "\nexit 0\n", ""},
		{"own interpreter", "#!" + dir + "/own\nexit 0\n", ""},
		{"missing interpreter", "#!/no/sh\n", ": its interpreter /no/sh does not exist"},
		{"Windows", "#!/bin/sh\r\nexit 0\r\n", ": the file has Windows line endings; save it with Unix line endings"},
		{"only magic", "\x7fELF\nexit 0\n", ""},
		{"truncated", sh[:100], ""},
		{"object file", overwrite(sh, 16, "\x01\x01"), ""},
		{"loader without end", overwrite(sh, loaderAt+len(loader), "x"), ""},
	} {
		causes[writeProgram(t, dir, strings.TrimSuffix(c.name, " interpreter"), c.content)] = c.cause
	}
	for path, cause := range causes {
		direct := exec.Command(path).Start()
		if out, err := outputOf(t, path); direct == nil || err == nil || err.Error() != direct.Error()+cause {
			t.Errorf("got %v and %q, want %v%s", err, out, direct, cause)
		}
	}
}

func TestProgramKeepsItsArgumentsAndVariables(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("app.port", "80")
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	if out, err := outputOf(t, "env"); err != nil || !strings.Contains(out, "app.port=80\n") {
		t.Errorf("got %v, and not the variable", err)
	}
	for _, name := range []string{"-i", "a=b", "a b"} {
		writeProgram(t, dir, name, "#! /bin/sh -e\nprintf '%s|' \"$@\"")
		out, err := outputOf(t, name, "x=y", "", "-u")
		testutil.Require(t, err)
		testutil.Want(t, "arguments of "+name, out, "x=y||-u|")
	}
}

func TestProgramIsSearchedOnlyOnce(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	t.Setenv("PATH", first+":"+second)
	writeProgram(t, second, "health", "#!/bin/sh\necho second")
	cmd, err := Command(t.Context(), []string{"health"})
	testutil.Require(t, err)
	writeProgram(t, first, "health", "#!/bin/sh\necho first")
	out, err := cmd.Output()
	testutil.Require(t, err)
	testutil.Want(t, "output", string(out), "second\n")
}

// The agent does not read the loader, so this is like a volume that hangs just before the start.
func TestStartDoesNotWaitForTheDisk(t *testing.T) {
	testutil.NeedPrograms(t, envPath)
	dir := t.TempDir()
	sh, loader, loaderAt := shellBinary(t)
	content, err := os.ReadFile(loader)
	testutil.Require(t, err)
	cmd, err := Command(t.Context(), []string{writeProgram(t, dir, "sh", overwrite(sh, loaderAt, "./ld\x00")), "-c", "true"})
	testutil.Require(t, err)
	cmd.Dir = dir
	testutil.HangFile(t, writeProgram(t, dir, "ld", string(content)))
	ctx, cancel := context.WithCancel(t.Context())
	p := mustStart(ctx, t, cmd)
	// A start that had waited for the end of the lease would have loaded the program.
	if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", cmd.Process.Pid)); exe == filepath.Join(dir, "sh") || exe == "" {
		t.Errorf("the start has returned with the program %q", exe)
	}
	cancel()
	if killed, _ := p.Wait(ctx); !killed {
		t.Error("the program was not killed")
	}
}

func TestHungProgramOrInterpreterIsReported(t *testing.T) {
	testutil.NeedPrograms(t, envPath)
	for _, hung := range []string{"script", "shell"} {
		dir := testutil.ShortTempDir(t)
		words := []string{writeProgram(t, dir, "script", "#!"+writeProgram(t, dir, "shell", "#!/bin/sh\n")+"\n")}
		release := testutil.HangFile(t, filepath.Join(dir, hung))
		testutil.Eventually(t, "the report", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
			defer cancel()
			_, err := Command(ctx, words)
			if err == nil {
				t.Fatalf("a hung %s can be started", hung)
			}
			return errors.Is(err, diskwait.ErrHung)
		})
		release()
		testutil.Eventually(t, "a run", func() bool {
			_, err := outputOf(t, words...)
			return err == nil
		})
	}
}
