// Deprecated fails if the code or the tests of a module use one of its deprecated names, which are
// those in files called deprecated.go. Only these files and deprecated_test.go may use them.
// Staticcheck reports only the deprecated names of other modules.
//
// Usage:
//
//	go run ./sim/lint/deprecated [build flags]
package main

import (
	"errors"
	"fmt"
	"go/token"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/tools/go/packages"
)

func main() {
	uses, err := findUses(".", os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "deprecated:", err)
		os.Exit(2)
	}
	for _, use := range uses {
		fmt.Println(use)
	}
	if len(uses) > 0 {
		os.Exit(1)
	}
}

// findUses returns a line for each use of a deprecated name in the packages below dir.
func findUses(dir string, buildFlags []string) ([]string, error) {
	list, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Dir: dir, BuildFlags: buildFlags, Tests: true}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(list) > 0 {
		return nil, errors.New("the packages do not compile")
	}
	ours := make(map[string]bool)
	for _, p := range list {
		ours[p.PkgPath] = true
	}
	var uses []string
	for _, p := range list {
		for name, object := range p.TypesInfo.Uses {
			if object.Pkg() == nil || !ours[object.Pkg().Path()] {
				continue
			}
			used, declared := p.Fset.Position(name.Pos()), p.Fset.Position(object.Pos())
			if inFile(declared, "deprecated.go") && !inFile(used, "deprecated.go", "deprecated_test.go") {
				uses = append(uses, fmt.Sprintf("%v: %s is deprecated: see %s:%d", used, name.Name, declared.Filename, declared.Line))
			}
		}
	}
	slices.Sort(uses)
	return slices.Compact(uses), nil // a package with tests is loaded twice
}

func inFile(p token.Position, names ...string) bool {
	return slices.Contains(names, filepath.Base(p.Filename))
}
