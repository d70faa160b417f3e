package main

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// enterFolderWithResults changes to a new folder with a sweep file, its results, a configuration
// and links. The file "new" does not exist.
func enterFolderWithResults(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.Require(t, os.MkdirAll("conf/sub", 0o700))
	const sweep = `{"scenario": "crash", "seeds": "1..2", "nodes": 3, "for": "1s"}`
	testutil.Require(t, os.WriteFile("sweep.json", []byte(sweep), 0o600))
	testutil.Require(t, os.WriteFile("conf/a.json", []byte(`{"node_name": "a"}`), 0o600))
	status, _, stderr := call(t, t.Context(), "sweep", "-to", "results", "sweep.json")
	testutil.Want(t, "status of the sweep: "+stderr, status, 0)
	testutil.Require(t, os.Link("results", "hard"))
	for link, target := range map[string]string{
		"to-results": "results", "to-sweep": "sweep.json", "to-sub": "conf/sub",
		"to-new": "new", "conf/to-link": "../to-new", "null": os.DevNull,
	} {
		testutil.Require(t, os.Symlink(target, link))
	}
}

// regularFiles returns the content of each regular file in and below the current folder.
func regularFiles(t *testing.T) map[string]string {
	files := make(map[string]string)
	testutil.Require(t, filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

// runWithOpenFiles runs a command line with the sweep file as its standard input. In the line, $FD
// stands for an inherited descriptor of the results.
func runWithOpenFiles(t *testing.T, line string) (status int, stdout, stderr string) {
	stdin, err := os.Open("sweep.json")
	testutil.Require(t, err)
	defer stdin.Close()
	results, err := os.Open("results")
	testutil.Require(t, err)
	defer results.Close()
	t.Setenv("FD", fmt.Sprint("/dev/fd/", results.Fd()))
	var args []string
	for word := range strings.FieldsSeq(line) {
		args = append(args, os.ExpandEnv(word))
	}
	var out, errs strings.Builder
	status = run(t.Context(), args, stdin, &out, &errs)
	return status, out.String(), errs.String()
}

func TestCommandsDoNotOverwriteTheirInputOrResults(t *testing.T) {
	for _, line := range []string{
		"sweep -to results -out results sweep.json",
		"sweep -to to-results -out results sweep.json",
		"sweep -to results -out to-results sweep.json",
		"sweep -to results -out hard sweep.json",
		"sweep -to $FD -out results sweep.json",
		"sweep -to new -out new sweep.json",
		"sweep -to ./new -out $PWD/new sweep.json",
		"sweep -to conf/to-link -out new sweep.json",
		"sweep -to to-sub/../new -out conf/new sweep.json",
		"sweep -to results -figures new -out new sweep.json",
		"sweep -to sweep.json sweep.json",
		"sweep -to new -out sweep.json to-sweep",
		"sweep -to new -out sweep.json -",
		"merge -to new -out new results",
		"merge -to new -out results results",
		"run -nodes 3 -trace new -out new form",
		"run -nodes 3 -config conf/a.json -trace conf/a.json form",
		"run -nodes 3 -compare loss=1%,config=conf/a.json -out conf/a.json form",
		"plan -nodes 3 -for 1s -config conf -out conf/a.json",
		"study -nodes 8 -runs 1 -config conf/a.json -out conf/a.json storm",
		"swarm -seeds 1 -nodes 3 -trace new -out new",
	} {
		t.Run(line, func(t *testing.T) {
			enterFolderWithResults(t)
			before := regularFiles(t)
			status, stdout, stderr := runWithOpenFiles(t, line)
			if status != statusUsage || stdout != "" || !strings.Contains(stderr, "overwrite") {
				t.Errorf("status %d, output %.40q, error %q; want an error", status, stdout, stderr)
			}
			testutil.Want(t, "files are unchanged", maps.Equal(regularFiles(t), before), true)
		})
	}
}

func TestFilesCanBeSharedIfNothingIsLost(t *testing.T) {
	for _, line := range []string{
		"sweep -to null -out null sweep.json",
		"sweep -to $FD -out $FD sweep.json",
		"sweep -to results -out conf/results -",
		"sweep -to to-sub/../new -out new sweep.json",
		"sweep -to crash-all.csv -figures . sweep.json",
		"merge -to results -out new results",
		"run -nodes 3 -trace null -out null form",
		"run -nodes 3 -config conf -figures conf -trace conf/new.json form",
		"run -nodes 3 -config conf -out form form",
	} {
		t.Run(line, func(t *testing.T) {
			enterFolderWithResults(t)
			before := regularFiles(t)["results"]
			status, _, stderr := runWithOpenFiles(t, line)
			testutil.Want(t, "status: "+stderr, status, 0)
			after := regularFiles(t)["results"]
			testutil.Want(t, "results are kept", strings.HasPrefix(after, before), true)
		})
	}
}

func TestChartDoesNotOverwriteResults(t *testing.T) {
	enterFolderWithResults(t)
	const chart = "crash-first_report.csv"
	args := []string{"sweep", "-to", chart, "-figures", ".", "sweep.json"}
	testutil.Want(t, "status", run(t.Context(), args, nil, io.Discard, io.Discard), statusUsage)
	files := regularFiles(t)
	testutil.Want(t, "results are kept", files[chart] == files["results"], true)
}

func TestCommandsDoNotOverwriteAnotherSweepsResults(t *testing.T) {
	const chart = "crash-first_report.csv"
	for _, line := range []string{
		"sweep -to new -out results sweep.json",
		"sweep -to new -out to-results sweep.json",
		"merge -to new -out " + chart + " conf/copy",
		"run -nodes 3 -out results form",
		"run -nodes 3 -trace results form",
		"run -nodes 3 -for 1s -figures . crash",
		"plan -nodes 3 -for 1s -out results",
		"study -nodes 8 -runs 1 -out results storm",
		"swarm -seeds 1 -nodes 3 -out results",
		"swarm -seeds 1 -nodes 3 -trace results",
	} {
		t.Run(line, func(t *testing.T) {
			enterFolderWithResults(t)
			results := []byte(regularFiles(t)["results"])
			testutil.Require(t, os.WriteFile(chart, results, 0o600))
			testutil.Require(t, os.WriteFile("conf/copy", results, 0o600))
			before := regularFiles(t)
			status, _, stderr := runWithOpenFiles(t, line)
			if status != statusUsage || !strings.Contains(stderr, "the results of a sweep") {
				t.Errorf("status %d, error %q; want an error", status, stderr)
			}
			testutil.Want(t, "files are unchanged", maps.Equal(regularFiles(t), before), true)
		})
	}
}

func TestCommandsCanReplaceTheirEarlierOutput(t *testing.T) {
	for _, line := range []string{
		"sweep -to new -out page -figures charts sweep.json",
		"merge -to new -out page -figures charts results",
		"run -nodes 3 -trace new -out page -figures charts form",
	} {
		enterFolderWithResults(t)
		for range 2 {
			status, _, stderr := runWithOpenFiles(t, line)
			testutil.Want(t, line+": status: "+stderr, status, 0)
		}
	}
}
