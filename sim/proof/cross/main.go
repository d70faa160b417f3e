// Command cross checks the types of all packages and their tests for other platforms:
//
//	go run ./sim/proof/cross -tags TAGS OS_ARCHITECTURE...
//
// It finds missing names, and constants that overflow an int of 32 bits. Unlike "go vet" it
// compiles nothing, so it takes seconds instead of minutes for each platform.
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
		Mode:       packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes,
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
	for _, p := range loaded {
		if strings.HasSuffix(p.ID, ".test") { // generated, and so without bodies
			continue
		}
		for _, e := range p.Errors {
			problems = append(problems, e.Error())
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems), nil
}

// removeBodies leaves only the declarations of a library, which is all that its users need.
func removeBodies(f *ast.File) {
	for _, d := range f.Decls {
		if function, ok := d.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
