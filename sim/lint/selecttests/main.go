// Command selecttests prints the arguments of "go test" that run some of the tests below a
// directory. Go can add the tests that have a build tag, but cannot run only those, or only the
// tests that call a function such as testutil.Long.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// A selection says which tests to run. An empty field does not restrict it.
type selection struct {
	with    string   // a build tag that the file needs
	without string   // a build tag that the file does not need
	except  []string // directories to skip
	call    string   // a function that the test calls, as it is written in the source
	also    string   // a pattern for files whose tests are selected without that call
}

func main() {
	var s selection
	flag.StringVar(&s.with, "with", "", "Select the files that need this build `tag`.")
	flag.StringVar(&s.without, "without", "", "Skip the files that need this build `tag`.")
	flag.Func("except", "Skip this `directory`. Can be repeated.", func(dir string) error {
		s.except = append(s.except, dir)
		return nil
	})
	flag.StringVar(&s.call, "call", "", "Select the tests that call this `function`.")
	flag.StringVar(&s.also, "also", "", "With -call, add the files that match this `pattern`.")
	flag.Parse()

	arguments, err := s.arguments(os.DirFS("."), flag.Arg(0))
	if err != nil {
		fmt.Fprintln(os.Stderr, "selecttests:", err)
		os.Exit(1)
	}
	fmt.Println(arguments)
}

// arguments returns the flag -run and the packages for the selected tests below root.
func (s selection) arguments(files fs.FS, root string) (string, error) {
	var names, packages []string
	err := fs.WalkDir(files, root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && s.skipsDirectory(name) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, "_test.go") {
			return nil
		}
		found, err := s.testsIn(files, name)
		if len(found) > 0 {
			names = append(names, found...)
			packages = append(packages, "./"+path.Dir(name))
		}
		return err
	})
	if err != nil {
		return "", err
	}
	if len(names) == 0 {
		return "", errors.New("no test is selected")
	}
	slices.Sort(packages)
	packages = slices.Compact(packages)
	return fmt.Sprintf("-run ^(%s)$ %s", strings.Join(names, "|"), strings.Join(packages, " ")), nil
}

func (s selection) skipsDirectory(dir string) bool {
	isIgnoredByGo := dir == "bin" || dir == ".git" || path.Base(dir) == "testdata"
	return isIgnoredByGo || slices.Contains(s.except, dir)
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// testsIn returns the names of the selected tests in one file.
func (s selection) testsIn(files fs.FS, name string) ([]string, error) {
	source, err := fs.ReadFile(files, name)
	if err != nil {
		return nil, err
	}
	if s.with != "" && !needsTag(source, s.with) {
		return nil, nil
	}
	if s.without != "" && needsTag(source, s.without) {
		return nil, nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	isAdded, err := path.Match(s.also, path.Base(name))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || !testName.MatchString(f.Name.Name) {
			continue
		}
		if s.call == "" || isAdded || calls(f, s.call) {
			names = append(names, f.Name.Name)
		}
	}
	return names, nil
}

// needsTag reports whether a file has a build constraint that names tag, and fails without it.
func needsTag(source []byte, tag string) bool {
	line, _, _ := strings.Cut(string(source), "\n")
	expression, err := constraint.Parse(line)
	if err != nil {
		return false // the file has no constraint
	}
	holdsWithout := expression.Eval(func(other string) bool { return other != tag })
	return slices.Contains(strings.Fields(line), tag) && !holdsWithout
}

// calls reports whether f has a call of function.
func calls(f *ast.FuncDecl, function string) bool {
	for node := range ast.Preorder(f) {
		if call, ok := node.(*ast.CallExpr); ok && types.ExprString(call.Fun) == function {
			return true
		}
	}
	return false
}
