package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

// The tests use stand-ins in their own folder, because a fault would replace a real device.

// writingCommands returns a command for each option that writes to path.
func writingCommands(t *testing.T, path string) map[string][]string {
	sweep, part := filepath.Join(t.TempDir(), "sweep.json"), filepath.Join(t.TempDir(), "part")
	testutil.Require(t, os.WriteFile(sweep, []byte(`{"scenario": "form", "seeds": "1..2", "nodes": 3}`), 0o600))
	status, _, stderr := call(t, t.Context(), "sweep", "-to", part, sweep)
	testutil.Want(t, "status of the sweep: "+stderr, status, 0)
	return map[string][]string{
		"page":  {"run", "-nodes=3", "-out", path, "form"},
		"trace": {"run", "-nodes=3", "-trace", path, "form"},
		"swarm": {"swarm", "-seeds=1", "-nodes=3", "-verbose", "-trace", path},
		"sweep": {"sweep", "-to", path, sweep},
		"merge": {"merge", "-to", path, part},
	}
}

// wantOnlyData checks that output is a whole page, or consists of lines of JSON.
func wantOnlyData(t *testing.T, output []byte) {
	t.Helper()
	output = bytes.TrimSpace(output)
	if bytes.HasPrefix(output, []byte("<!")) && bytes.HasSuffix(output, []byte(">")) {
		return
	}
	for line := range bytes.SplitSeq(output, []byte("\n")) {
		if !json.Valid(line) {
			t.Fatalf("the output has the line %.80q, want a page or JSON", line)
		}
	}
}

func wantType(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(path)
	testutil.Require(t, err)
	testutil.Want(t, "type of "+path, info.Mode().Type(), want)
}

func TestOutputsAreWrittenIntoAPipe(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	for name, args := range writingCommands(t, pipe) {
		t.Run(name, func(t *testing.T) {
			testutil.Require(t, syscall.Mkfifo(pipe, 0o600))
			defer os.Remove(pipe)
			// While this end is open, the reader neither waits to open the pipe nor sees its end.
			held, err := os.OpenFile(pipe, os.O_RDWR, 0)
			testutil.Require(t, err)
			reader, err := os.Open(pipe)
			testutil.Require(t, err)
			defer reader.Close()
			read := make(chan []byte, 1)
			go func() {
				b, _ := io.ReadAll(reader)
				read <- b
			}()
			status, stdout, stderr := call(t, t.Context(), args...)
			testutil.Require(t, held.Close())
			testutil.Want(t, "status: "+stderr, status, 0)
			testutil.Want(t, "results are printed", stdout != "", true)
			wantType(t, pipe, fs.ModeNamedPipe)
			wantOnlyData(t, <-read)
		})
	}
}

func TestOutputOnStdoutMovesTheResultsToStderr(t *testing.T) {
	link := filepath.Join(t.TempDir(), "stdout")
	for name, args := range writingCommands(t, link) {
		t.Run(name, func(t *testing.T) {
			f, err := os.Create(filepath.Join(t.TempDir(), "redirected"))
			testutil.Require(t, err)
			defer f.Close()
			testutil.Require(t, os.Symlink(fmt.Sprint("/proc/self/fd/", f.Fd()), link))
			defer os.Remove(link)
			defer func(stdout *os.File) { os.Stdout = stdout }(os.Stdout)
			os.Stdout = f

			var stderr strings.Builder
			testutil.Want(t, "status", run(t.Context(), args, nil, f, &stderr), 0)
			testutil.Want(t, "results are printed", strings.Contains(stderr.String(), "command serfsim"), true)
			wantType(t, link, fs.ModeSymlink)
			output, err := os.ReadFile(f.Name())
			testutil.Require(t, err)
			wantOnlyData(t, output)
		})
	}
}

func TestLinksToDevicesAndDescriptorsStay(t *testing.T) {
	for target, want := range map[string]int{"/dev/null": 0, "/dev/full": statusFailed, "/proc/self/fd/9999": statusFailed} {
		link := filepath.Join(t.TempDir(), "device")
		testutil.Require(t, os.Symlink(target, link))
		for name, args := range writingCommands(t, link) {
			status := run(t.Context(), args, nil, io.Discard, io.Discard)
			testutil.Want(t, "status of "+name+" to "+target, status, want)
			wantType(t, link, fs.ModeSymlink)
		}
	}
}

func TestReplacedPrivateFileStaysPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.html")
	for _, want := range []os.FileMode{0o644, 0o600} {
		testutil.Require(t, replace("-html", path, func(io.Writer) error { return nil }))
		info, err := os.Stat(path)
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode(), want)
		testutil.Require(t, os.Chmod(path, 0o600))
	}
}
