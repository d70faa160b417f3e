package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// succeed runs a command line, whose words may be patterns of files, and returns its output.
func succeed(t *testing.T, line string) (stdout, stderr string) {
	t.Helper()
	var args []string
	for word := range strings.FieldsSeq(strings.TrimPrefix(line, "bin/serfsim ")) {
		if files, _ := filepath.Glob(word); len(files) > 0 {
			args = append(args, files...)
		} else {
			args = append(args, word)
		}
	}
	status, stdout, stderr := call(t, t.Context(), args...)
	if status != 0 {
		t.Fatalf("%s: status %d: %s", line, status, stderr)
	}
	return stdout, stderr
}

// enterSweep changes to a folder with tune.json, a sweep of 16 points.
func enterSweep(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.WriteFile(t, "tune.json", `{"scenario": "idle", "seeds": "1..8", "nodes": [2, 3], "for": "2s"}`)
}

// setTask sets the variables that Slurm gives to one of count tasks, the lowest of which is first.
func setTask(t *testing.T, index, first, count int) {
	t.Setenv("SLURM_ARRAY_TASK_ID", strconv.Itoa(index))
	t.Setenv("SLURM_ARRAY_TASK_MIN", strconv.Itoa(first))
	t.Setenv("SLURM_ARRAY_TASK_COUNT", strconv.Itoa(count))
}

func tearLastLine(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	testutil.Require(t, err)
	testutil.Require(t, os.Truncate(path, info.Size()-10))
}

func TestJobArrayOfTheManualResumesItsTasks(t *testing.T) {
	page, err := os.ReadFile(simulationPath)
	testutil.Require(t, err)
	m := regexp.MustCompile("(?s)\nsbatch --wait --array=1-8 --wrap '(.*?)'\n.*?`(bin/serfsim merge .*?)`").FindStringSubmatch(string(page))
	if m == nil {
		t.Fatal("the page lacks an array of 8 jobs, or their merge")
	}
	submit := func(indexes ...int) (notes string) {
		for _, index := range indexes {
			setTask(t, index, indexes[0], len(indexes))
			_, errs := succeed(t, os.ExpandEnv(m[1]))
			notes += errs
		}
		return notes
	}
	enterSweep(t)
	submit(1, 2, 3, 4, 5, 6, 7, 8)
	tearLastLine(t, "part-3.jsonl")
	testutil.Require(t, os.Remove("part-7.jsonl"))
	testutil.Want(t, "notes", submit(3, 7), "resuming: part-3.jsonl has 1 of 2 points\n")
	succeed(t, m[2])
	whole, _ := succeed(t, "sweep tune.json")
	merged, err := os.ReadFile("tune.jsonl")
	testutil.Require(t, err)
	testutil.Want(t, "merged results", string(merged), whole)
}

func TestErrorsNameTheShardThatResumesAPart(t *testing.T) {
	enterSweep(t)
	succeed(t, "sweep -shard 1/2 -to a tune.json")
	succeed(t, "sweep -shard 2/2 -to b tune.json")
	interrupted, stop := context.WithCancel(t.Context())
	stop()
	for _, c := range []struct {
		ctx          context.Context
		first, count int
		line         string
	}{
		{interrupted, 0, 2, "sweep -shard auto -to b tune.json"},
		{t.Context(), 1, 1, "sweep -shard auto -to b tune.json"},
		{t.Context(), 1, 1, "sweep -shard auto/2 -to b tune.json"},
		{t.Context(), 1, 1, "merge a b"},
	} {
		tearLastLine(t, "b")
		setTask(t, 1, c.first, c.count)
		status, _, errs := call(t, c.ctx, strings.Fields(c.line)...)
		advice := regexp.MustCompile(`-shard \d/\d`).FindString(errs)
		if status != statusFailed || advice == "" || strings.Contains(errs, "remove") {
			t.Fatalf("%s: status %d: %s", c.line, status, errs)
		}
		succeed(t, "sweep "+advice+" -to b tune.json")
		succeed(t, "merge a b")
	}
}

func TestShardDoesNotClaimTheWholeSweep(t *testing.T) {
	enterSweep(t)
	const want = "shard 2/4: only 4 of the 16 points of 2 combinations, seeds 1..8"
	out, _ := succeed(t, "sweep -shard 2/4 -to part -figures . tune.json")
	chart, err := os.ReadFile("sweep-packets.csv")
	if err != nil || !strings.Contains(out, want) || !strings.Contains(string(chart), want) {
		t.Errorf("%v, or %q is missing in:\n%s%s", err, want, out, chart)
	}
}
