// Command cross checks all packages and their tests for other platforms:
//
//	go run ./sim/lint/cross -tags TAGS OS_ARCHITECTURE...
//
// It finds missing names, and constants that overflow an int of 32 bits, and runs the analyzers of
// "go vet". Unlike that command it compiles nothing, so it takes seconds instead of minutes for
// each platform.
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"
)

func main() {
	tags := flag.String("tags", "", "build tags")
	flag.Parse()
	status := 0
	for _, platform := range flag.Args() {
		problems, err := check(".", platform, *tags)
		if err != nil {
			problems = []string{err.Error()}
		}
		for _, p := range problems {
			fmt.Fprintf(os.Stderr, "%s: %s\n", platform, p)
			status = 1
		}
	}
	os.Exit(status)
}

// check returns the errors in the module in dir.
func check(dir, platform, tags string) (problems []string, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	goos, goarch, _ := strings.Cut(platform, "_")
	loaded, err := packages.Load(&packages.Config{
		Mode:       packages.LoadAllSyntax | packages.NeedModule,
		Dir:        dir,
		Env:        append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0"),
		BuildFlags: []string{"-tags", tags},
		Tests:      true,
		ParseFile: func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
			f, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
			if err == nil && !strings.HasPrefix(name, dir+string(filepath.Separator)) {
				removeBodies(f)
			}
			return f, err
		},
	}, "./...")
	if err != nil {
		return nil, err
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("no packages in %s", dir)
	}
	// The main packages of tests are generated, and so without bodies.
	loaded = slices.DeleteFunc(loaded, func(p *packages.Package) bool { return strings.HasSuffix(p.ID, ".test") })
	for _, p := range loaded {
		for _, e := range p.Errors {
			problems = append(problems, e.Error())
		}
	}
	if len(problems) == 0 {
		problems, err = analyze(loaded)
	}
	slices.Sort(problems)
	return slices.Compact(problems), err
}

// analyze returns the findings of "go vet" in packages without type errors.
func analyze(loaded []*packages.Package) (problems []string, err error) {
	for p := range packages.Postorder(loaded) {
		p.IllTyped = false // the libraries only lack their bodies
	}
	// The library is ahead of the go command, whose vet does not have scannererr.
	suite := slices.DeleteFunc(slices.Clone(vet.Suite), func(a *analysis.Analyzer) bool { return a.Name == "scannererr" })
	graph, err := checker.Analyze(suite, loaded, nil)
	if err != nil {
		return nil, err
	}
	for _, action := range graph.Roots {
		if action.Err != nil {
			return nil, fmt.Errorf("%v: %w", action, action.Err)
		}
		for _, d := range action.Diagnostics {
			problems = append(problems, fmt.Sprintf("%v: %s", action.Package.Fset.Position(d.Pos), d.Message))
		}
	}
	return problems, nil
}

// removeBodies leaves only the declarations of a library, which is all that its users need.
func removeBodies(f *ast.File) {
	for _, d := range f.Decls {
		if function, ok := d.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
