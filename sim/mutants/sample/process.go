//go:build unix

package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// A test is one test function, which runs in a process of its own.
type test struct {
	folder, name, program string
	outcome               // without a mutation
}

type outcome struct {
	Passed       bool
	Crashed      bool // it ended in a panic or at the timeout, and not with a failed assertion
	CPU, Elapsed time.Duration
	Reached      []int // sorted IDs of mutations
}

func (t *test) String() string { return t.folder + ":" + t.name }

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\((?:\w+ \*testing\.[TF])?\)`)

// testNames returns the tests in folder. Those of other build tags pass and reach nothing.
func testNames(folder string) (names []string, err error) {
	files, err := filepath.Glob(folder + "/*_test.go")
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunction.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// limitMemory ends a mutation that allocates in an endless loop at 4 GiB.
const limitMemory = `ulimit -d 4194304; exec "$@"`

// run runs t with the mutation id, or with none if that is 0.
func (t *test) run(ctx context.Context, id int, timeout time.Duration) (outcome, error) {
	dir, err := os.MkdirTemp("", "m") // short, because tests create sockets in it
	if err != nil {
		return outcome{}, err
	}
	defer os.RemoveAll(dir)
	program := dir + "/" + filepath.Base(t.folder) + ".test"
	if err := errors.Join(os.Chmod(dir, 0o755), os.Link(t.program, program),
		os.WriteFile(dir+"/mutation", []byte(strconv.Itoa(id)), 0o644), os.WriteFile(dir+"/reached", nil, 0o644)); err != nil {
		return outcome{}, err
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, "sh", "-c", limitMemory, "sh", program, "-test.short", "-test.failfast", "-test.run=^"+t.name+"$")
	cmd.Dir = t.folder
	cmd.Env = append(cmd.Environ(), "TMPDIR="+dir, "RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return outcome{}, err
	}
	o := outcome{Passed: cmd.Wait() == nil, Elapsed: time.Since(start)}
	o.Crashed = !o.Passed && cmd.ProcessState.ExitCode() != 1
	o.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // a failed test may leave processes behind
	reached, err := os.ReadFile(dir + "/reached")
	for id := range slices.Chunk(reached, 4) {
		o.Reached = append(o.Reached, int(binary.LittleEndian.Uint32(id)))
	}
	slices.Sort(o.Reached)
	o.Reached = slices.Compact(o.Reached)
	return o, errors.Join(err, ctx.Err())
}

// measure runs the tests of one program without a mutation, unless their outcomes are in the cache.
func measure(ctx context.Context, program string, tests []*test) error {
	cache, err := cacheFolder(program, tests[0].folder)
	if err != nil {
		return err
	}
	errs := make([]error, len(tests))
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	var group sync.WaitGroup
	for i, t := range tests {
		t.program = program
		file := filepath.Join(cache, t.name)
		if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &t.outcome) == nil {
			continue
		}
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			t.outcome, errs[i] = t.run(ctx, 0, 5*time.Minute)
			if errs[i] == nil && t.Passed {
				text, _ := json.Marshal(t.outcome) // cannot fail for this type
				errs[i] = os.WriteFile(file, text, 0o600)
			}
		})
	}
	group.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(errs...)
}

// cacheFolder creates a folder whose name depends on a test program and on its test data.
func cacheFolder(program, folder string) (string, error) {
	hash := sha256.New()
	for _, root := range []string{program, folder + "/testdata"} {
		err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(name)
			hash.Write(content)
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	cache := fmt.Sprintf("bin/mutate/%.12x", hash.Sum(nil))
	return cache, os.MkdirAll(cache, 0o755)
}
