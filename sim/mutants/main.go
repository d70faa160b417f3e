// Command mutants plants bugs in the protocol, one at a time, and lets the random trials find them.
// This tests the trials. The command fails if they miss a bug for which no unit test is named, or
// if that test passes.
//
// Run it in the root directory of the project: go run ./sim/mutants
package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"regexp"
	"strings"
	"time"
)

// mutant is one planted bug.
type mutant struct {
	what     string
	file     string
	old, new string // old occurs once in file, within one function
	also     []edit // further changes, for a bug that several parts of the code prevent
	// test is a unit test that finds the bug. The trials run only for a bug without one.
	test string
	in   string // folder of test; default: that of file
}

// testFolder returns the folder of the unit test, relative to the root of the project.
func (m *mutant) testFolder() string { return cmp.Or(m.in, path.Dir(m.file)) }

// edit replaces a text in a source file, like the fields of mutant.
type edit struct{ file, old, new string }

// seeds are the random seeds of the trials. "make sim" runs more.
const seeds = "1..60"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// run plants all mutants, or those whose description contains the only argument.
func run(ctx context.Context, args []string) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := bugs{dir: dir}
	if b.overlay, err = plant(root, dir, mutants); err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "build", "-overlay", b.overlay, "-o", dir+"/serfsim", "./cmd/serfsim")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("the planted bugs do not build: %w\n%s", err, out)
	}
	missed, byTrials, tried := 0, 0, 0
	for i, m := range mutants {
		if len(args) > 0 && !strings.Contains(m.what, args[0]) {
			continue
		}
		tried++
		start := time.Now()
		find := b.trials
		if m.test != "" {
			find = func(ctx context.Context, number int) (string, error) { return b.unitTest(ctx, number, &m) }
		}
		found, err := find(ctx, i+1)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", m.what, err)
		case found == "":
			missed++
			found = "NOT FOUND"
		case m.test == "":
			byTrials++
		}
		fmt.Printf("%5.1f s  %-60s %s\n", time.Since(start).Seconds(), m.what, found)
	}
	fmt.Printf("the trials found %d of %d planted bugs\n", byTrials, tried)
	if tried == 0 {
		return fmt.Errorf("no planted bug has %q in its description: see sim/mutants/list.go", args[0])
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d planted bugs were not found", missed, tried)
	}
	return nil
}

// bugs is a directory with the program that has all planted bugs.
type bugs struct{ dir, overlay string }

// finding matches the line with which serfsim reports a broken invariant or a deviation.
var finding = regexp.MustCompile(`^(?:at [0-9a-zµ.]+ ([a-z-]+: .*)|panic: (.*)|(.* is .* on average, expected .*))$`)

// trials runs random trials with a planted bug. It returns what they found, or "".
func (b *bugs) trials(ctx context.Context, number int) (found string, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	swarm := exec.CommandContext(ctx, b.dir+"/serfsim", "swarm", "-seeds", seeds, "-first")
	swarm.Env = append(os.Environ(), fmt.Sprint(bugVariable, "=", number))
	read, write := io.Pipe()
	swarm.Stdout, swarm.Stderr = write, write
	if err := swarm.Start(); err != nil {
		return "", err
	}
	ended := make(chan error, 1)
	go func() {
		err := swarm.Wait()
		write.Close()
		ended <- err
	}()
	var out strings.Builder
	for lines := bufio.NewScanner(read); lines.Scan(); {
		line := lines.Text()
		if match := finding.FindStringSubmatch(line); match != nil && found == "" {
			found = shorten(match[1] + match[2] + match[3])
			stop() // it would go on to reduce the trial
		}
		fmt.Fprintln(&out, line)
	}
	if err = <-ended; found != "" || err == nil {
		return found, nil
	}
	return "", fmt.Errorf("%w\n%s", err, out.String())
}

// unitTest returns the name of the unit test of m if it fails with the planted bug, and only then.
func (b *bugs) unitTest(ctx context.Context, number int, m *mutant) (found string, err error) {
	if found, err = b.runTest(ctx, 0, m); found != "" {
		err = fmt.Errorf("%s also fails without the bug", found)
	}
	if err != nil {
		return "", err
	}
	return b.runTest(ctx, number, m)
}

// runTest runs the unit test of m with the given bug, or none if that is 0. It returns the name of
// the test if it fails.
func (b *bugs) runTest(ctx context.Context, number int, m *mutant) (found string, err error) {
	// The cache of test results does not see variables that are read during initialization.
	test := exec.CommandContext(ctx, "go", "test", "-vet=off", "-count=1", "-overlay", b.overlay, "-run", "^"+m.test+"$", "./"+m.testFolder())
	test.Env = append(os.Environ(), fmt.Sprint(bugVariable, "=", number))
	out, err := test.CombinedOutput()
	switch {
	case strings.Contains(string(out), "--- FAIL: "+m.test):
		return m.test, nil
	case err != nil || strings.Contains(string(out), "no tests to run"):
		return "", fmt.Errorf("%s: %w\n%s", m.test, err, out)
	}
	return "", nil
}

func shorten(text string) string {
	const width = 110
	if r := []rune(text); len(r) > width {
		return string(r[:width]) + "…"
	}
	return text
}
