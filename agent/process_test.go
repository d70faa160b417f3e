package agent

import (
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// changesProcess matches the names of other packages that affect the whole process.
var changesProcess = regexp.MustCompile(`^(` +
	`runtime\.(GC|Set[A-Z]\w*(Rate|Fraction|GOMAXPROCS)|GOMAXPROCS|MemProfileRate|ReadMemStats|LockOSThread)` +
	`|runtime/debug\.(Set\w+|FreeOSMemory)|(os/signal|expvar|flag|runtime/pprof|net/http/pprof)\.\w+` +
	`|log\.(Default|Fatal\w*|Flags|Output|Panic\w*|Prefix|Print\w*|Set\w+|Writer)` +
	`|(os|syscall|golang.org/x/sys/unix)\.(Exit|Setenv|Unsetenv|Clearenv|Chdir|Chroot|Umask|Setrlimit|Prlimit|Prctl|` +
	`Setpriority|Set\w*[ug]id|Setsid|Mlockall|Dup[23]|Stdin|Stdout)` +
	`|log/slog\.Set\w+|net/http\.(Default\w+|Handle|HandleFunc)|math/rand\.Seed)$`)

// processChanges returns what a Go file does to the whole process. src is as for parser.ParseFile.
func processChanges(t *testing.T, file string, src any) (found []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, src, 0)
	testutil.Require(t, err)
	imports := make(map[string]string)
	for _, spec := range f.Imports {
		p, _ := strconv.Unquote(spec.Path.Value)
		imports[path.Base(p)] = p
		if spec.Name != nil {
			imports[spec.Name.Name] = p
		}
	}
	imported := func(n ast.Node) string {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && imports[x.Name] != "" {
				return imports[x.Name] + "." + s.Sel.Name
			}
		}
		return ""
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, target := range n.Lhs {
				if name := imported(target); name != "" && !strings.Contains(name, "/internal/") {
					found = append(found, name+" =")
				}
			}
		case *ast.CallExpr:
			if imported(n.Fun) == "runtime.GOMAXPROCS" {
				zero, ok := n.Args[0].(*ast.BasicLit)
				if ok && zero.Value == "0" {
					return false // only reads the value
				}
			}
		}
		if name := imported(n); changesProcess.MatchString(name) {
			found = append(found, name)
		}
		return true
	})
	return found
}

// packagesOfTheManual returns the import paths that the pages for users name.
func packagesOfTheManual(t *testing.T) (paths []string) {
	t.Helper()
	importPath := regexp.MustCompile("[`\" ]serf/([a-z/]+)")
	for _, pattern := range []string{"../README.md", "../docs/*.md", "../docs/reference/*.md"} {
		pages, err := filepath.Glob(pattern)
		testutil.Require(t, err)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			testutil.Require(t, err)
			for _, m := range importPath.FindAllStringSubmatch(string(text), -1) {
				if files, _ := filepath.Glob("../" + m[1] + "/*.go"); len(files) > 0 {
					paths = append(paths, "serf/"+m[1])
				}
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// The test covers the files for all systems, in the packages of the manual and in those that they
// import.
func TestLibraryChangesNothingInItsProcess(t *testing.T) {
	packages := packagesOfTheManual(t)
	if !slices.Contains(packages, "serf/agent") || !slices.Contains(packages, "serf/agent/httpapi") {
		t.Fatalf("found only %q: this test expects another format of the manual", packages)
	}
	args := []string{"list", "-deps", "-f", "{{if and .Module .Module.Main}}{{.Dir}}{{end}}"}
	out, err := exec.Command("go", append(args, packages...)...).Output()
	testutil.Require(t, err)
	checked := 0
	for dir := range strings.Lines(string(out)) {
		files, err := filepath.Glob(filepath.Join(strings.TrimSpace(dir), "*.go"))
		testutil.Require(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			checked++
			for _, name := range processChanges(t, file, nil) {
				t.Errorf("%s: %s affects the program that embeds a member; leave it to cmd/serf", file, name)
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d files were checked", checked)
	}
}

func TestChangesOfTheProcessAreFound(t *testing.T) {
	got := processChanges(t, "x.go", `package x
		import ("net"; "runtime"; d "runtime/debug"; "os/signal")
		func f() {
			runtime.GOMAXPROCS(0); runtime.GOMAXPROCS(1); d.Stack(); d.SetGCPercent(1); go runtime.GC()
			signal.Ignore(); net.DefaultResolver = nil
		}`)
	want := []string{"runtime.GOMAXPROCS", "runtime/debug.SetGCPercent", "runtime.GC", "os/signal.Ignore", "net.DefaultResolver ="}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlySharedLoggersAndRoutesChangeTheProcess(t *testing.T) {
	got := processChanges(t, "x.go", `package x
		import ("log"; "net/http")
		func f(*log.Logger, http.Handler, http.HandlerFunc) {
			log.New(nil, "", log.LstdFlags); log.SetFlags(0); log.Fatalf(""); http.HandleFunc("/", nil)
		}`)
	if want := []string{"log.SetFlags", "log.Fatalf", "net/http.HandleFunc"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// fixedState is a State that never changes.
type fixedState []byte

func (s fixedState) Local(bool) []byte        { return s }
func (fixedState) Merge(string, []byte, bool) {}

// randomBytes returns n bytes that cannot be compressed.
func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestLargeStreamsLeaveCollectionsToTheProgram(t *testing.T) {
	const largeBytes = 4 << 20
	withWorld(t, func(t *testing.T, w *world) {
		var before, after runtime.MemStats
		var reported atomic.Int64
		runtime.ReadMemStats(&before)
		a := w.start(1, withState(fixedState(randomBytes(largeBytes+1))))
		b := w.start(2, withState(noState{}), new(mailbox).receive, func(c *Config) {
			c.OnGarbage = func(bytes int) { reported.Add(int64(bytes)) }
		})
		w.join(b, addr(1).String())
		testutil.Require(t, a.Send(t.Context(), "n2", randomBytes(MessageBytesMax)))
		w.pass(time.Second)
		runtime.ReadMemStats(&after)
		if n := after.NumForcedGC - before.NumForcedGC; n > 0 {
			t.Errorf("%d forced collections", n)
		}
		if got, want := reported.Load(), int64(largeBytes+MessageBytesMax); got < want {
			t.Errorf("OnGarbage was told of %d bytes, want at least %d", got, want)
		}
	})
}
