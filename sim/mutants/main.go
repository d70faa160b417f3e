// Command mutants plants bugs in the protocol, one at a time, and lets the random trials find them.
// This tests the trials. The command fails if they miss a bug.
//
// Run it in the root directory of the project: go run ./sim/mutants
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strings"
	"time"
)

// mutant is one planted bug.
type mutant struct {
	what     string
	file     string
	old, new string // old occurs once in file, within one function
	// hosts, unless 0, is the size of all trials, for a bug that only some sizes show. The usual
	// trials reach large clusters only after minutes of small ones.
	hosts int
	// test, unless empty, is the test of package membership that must find a bug which the trials
	// do not judge, or draw too rarely.
	test string
}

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
	overlay, err := plant(root, dir, mutants)
	if err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "build", "-tags", "codec.notfastpath", "-overlay", overlay,
		"-o", dir+"/serfsim", "./cmd/serfsim")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("the planted bugs do not build: %w\n%s", err, out)
	}
	missed, tried := 0, 0
	for i, m := range mutants {
		if len(args) > 0 && !strings.Contains(m.what, args[0]) {
			continue
		}
		tried++
		start := time.Now()
		var found string
		if m.test != "" {
			found, err = failingTest(ctx, overlay, i+1, m.test)
		} else {
			found, err = trials(ctx, dir+"/serfsim", i+1, m.hosts)
		}
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", m.what, err)
		case found == "":
			missed++
			found = "NOT FOUND"
		}
		fmt.Printf("%5.1f s  %-60s %s\n", time.Since(start).Seconds(), m.what, found)
	}
	fmt.Printf("the trials found %d of %d planted bugs\n", tried-missed, tried)
	if tried == 0 {
		return fmt.Errorf("no planted bug has %q in its description: see sim/mutants/list.go", args[0])
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d planted bugs were not found", missed, tried)
	}
	return nil
}

// failingTest runs a test of package membership with one of the bugs in overlay. It returns the name
// of the test if that fails, or "".
func failingTest(ctx context.Context, overlay string, number int, name string) (string, error) {
	test := exec.CommandContext(ctx, "go", "test", "-vet=off", "-count=1", "-tags", "codec.notfastpath",
		"-overlay", overlay, "-run", "^"+name+"$", "./membership")
	test.Env = append(os.Environ(), fmt.Sprint(bugVariable, "=", number))
	out, err := test.CombinedOutput()
	switch {
	case err == nil:
		return "", nil
	case strings.Contains(string(out), "--- FAIL: "+name):
		return name, nil
	}
	return "", fmt.Errorf("%w\n%s", err, out)
}

// finding matches the line with which serfsim reports a broken invariant or a deviation.
var finding = regexp.MustCompile(`^(?:at [0-9a-zµ.]+ ([a-z-]+: .*)|panic: (.*)|(.* is .* on average, expected .*))$`)

// trials runs random trials with one of the bugs in program. It returns what they found, or "".
func trials(ctx context.Context, program string, number, hosts int) (found string, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	swarm := exec.CommandContext(ctx, program, "swarm", "-seeds", seeds, "-first", fmt.Sprint("-nodes=", hosts))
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

func shorten(text string) string {
	const width = 110
	if r := []rune(text); len(r) > width {
		return string(r[:width]) + "…"
	}
	return text
}
