package process

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// buildTags are those of "make build".
const buildTags = "codec.notfastpath,urfave_cli_no_docs,urfave_cli_no_suggest,nethttpomithttp2"

// builtVariable is the environment variable that can name a serf which has been built with
// buildTags from the current source. Suites then copy it, so that each need not link its own.
const builtVariable = "BUILT_SERF"

var (
	// Ours is the path of this project's serf. Suite.Main builds it, unless the flag -ours is set.
	Ours string
	// Theirs is the path of HashiCorp Serf: Debian's, unless the flag -theirs is set.
	Theirs = "/usr/bin/serf"
)

// Suite holds the settings of a package of tests with real agents.
type Suite struct {
	// Parallel is the default of -parallel. Tests of agents mostly wait, so that it can exceed the
	// number of processors. Default: that of package testing.
	Parallel int
	// Isolated runs the tests as process 1 of new namespaces for processes, mounts and the network,
	// with only a loopback interface. However they end, the kernel then removes their processes,
	// mounts and networks. It needs root on Linux.
	Isolated bool
}

// Main prepares the binaries and the environment, calls run, and exits with its status. Call it
// from TestMain with the method Run of testing.M.
func (s Suite) Main(run func() int) {
	flag.StringVar(&Ours, "ours", Ours, "serf binary to test; empty builds this project's")
	flag.StringVar(&Theirs, "theirs", Theirs, "binary of HashiCorp Serf, or of another build of this project")
	flag.Parse()
	status, err := s.run(run)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		status = 1
	}
	os.Exit(status)
}

func (s Suite) run(run func() int) (status int, err error) {
	dir, err := os.MkdirTemp("", "serf-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if s.Isolated {
		if !isolated() {
			return isolate(dir)
		}
		if err := prepareIsolated(); err != nil {
			return 0, err
		}
	}
	ClearEnvironment()
	if err := errors.Join(s.setParallel(), prepareBinaries(dir)); err != nil {
		return 0, err
	}
	return run(), nil
}

func (s Suite) setParallel() error {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if given || s.Parallel == 0 {
		return nil
	}
	return flag.Set("test.parallel", strconv.Itoa(s.Parallel))
}

// prepareBinaries makes Ours and Theirs absolute paths. It builds Ours in dir if necessary.
func prepareBinaries(dir string) (err error) {
	if Theirs, err = filepath.Abs(Theirs); err != nil {
		return err
	}
	if Ours == "" {
		Ours = filepath.Join(dir, "serf")
		if built := os.Getenv(builtVariable); built != "" {
			return runQuietly("cp", built, Ours)
		}
		return runQuietly("go", "build", "-tags", buildTags, "-o", Ours, "serf/cmd/serf")
	}
	if Ours, err = exec.LookPath(Ours); err != nil {
		return fmt.Errorf("binary under test: %w", err)
	}
	Ours, err = filepath.Abs(Ours)
	return err
}

// runQuietly runs a program. The error contains its output.
func runQuietly(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
