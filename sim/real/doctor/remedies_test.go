package doctor

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const (
	root     = "../../../"
	listPath = "testdata/remedies.txt"
	// warningsPath has the steps of the warnings about a configuration as its headings.
	warningsPath = "testdata/warnings.txt"
	// varies stands for the parts of a step that are not constant.
	varies = "…"
	// harmless is the heading of the steps that need no scenario.
	harmless = "no change"
)

// sources are the files with the findings of doctor, for each package.
var sources = []string{"agent/doctor/*.go", "cmd/serf/doctor*.go", "cmd/internal/daemon/*.go", "cmd/internal/daemon/config/*.go"}

// warningSources are the files with the warnings of a start, which doctor repeats. These have the
// form "problem; remedy".
var warningSources = []string{
	"cmd/internal/daemon/config/*.go", "cmd/internal/daemon/check/check.go", "cmd/internal/daemon/check/warnings.go", "cmd/internal/daemon/handler/check.go", "agent/shared/addrlist/mistake.go",
	"cmd/internal/daemon/check/idledrain.go", "agent/shared/procgroup/words.go", "cmd/internal/run/sshsig/signers.go",
	"agent/shared/procgroup/runnable.go", "cmd/internal/daemon/warnings.go",
}

// pointer matches a step that only refers to the manual.
var pointer = regexp.MustCompile(`^see the manual: (\S+)$`)

// changes matches a step with a verb that needs a scenario. "start with" is not such a verb.
var changes = regexp.MustCompile(`(^|[,:] |otherwise )(add|allow|clear|copy|correct|delete|fix|free|give|open|reload|remove|rename|` +
	`repair|replace|restart|restore|set|start|stop|undo|use|write) `)

func TestEachStepOfARemedyIsListed(t *testing.T) {
	printed, listed := stepsInSources(t), make(map[string]bool)
	tests, list := readFiles(t, "*_test.go"), sections(t, listPath)
	list[warningsPath] = slices.Collect(maps.Keys(sections(t, warningsPath)))
	for heading, steps := range list {
		test, scenario, _ := strings.Cut(heading, "/")
		_, body, _ := strings.Cut(tests, "func "+test+"(")
		body, _, _ = strings.Cut(body, "\n}\n")
		if heading != harmless && heading != warningsPath && !strings.Contains(body, strconv.Quote(scenario)+":") {
			t.Errorf("%s: there is no scenario %s", listPath, heading)
		}
		for _, step := range steps {
			listed[step] = true
			if !printed[step] {
				t.Errorf("%s: doctor no longer prints: %s", listPath, step)
			}
			if heading == harmless && changes.MatchString(strings.ReplaceAll(step, "start with ", "begin with ")) {
				t.Errorf("%s: this step changes something: %s", listPath, step)
			}
		}
	}
	links := ""
	for _, step := range slices.Sorted(maps.Keys(printed)) {
		if m := pointer.FindStringSubmatch(step); m != nil {
			links += "[step](docs/" + m[1] + ")\n"
		} else if !listed[step] {
			t.Errorf("%s must name the scenario that follows the step: %s", listPath, step)
		}
	}
	dir := t.TempDir()
	testutil.Require(t, os.CopyFS(filepath.Join(dir, "docs"), os.DirFS(root+"docs")))
	testutil.WriteFile(t, filepath.Join(dir, "remedies.md"), links)
	testutil.CheckLinks(t, filepath.Join(dir, "remedies.md"))
}

// restarts matches a step that advises a restart, and restartMark the names of its marks.
var (
	restarts    = regexp.MustCompile(`(^|[,:;] |and |, or |then )restart `)
	restartMark = regexp.MustCompile(`^restarts(Here|There|Anywhere)$`)
)

func TestEachRestartIsMarked(t *testing.T) {
	for _, pattern := range slices.Concat(sources, warningSources) {
		for _, d := range declarations(t, pattern) {
			if setsField(d, "advisesRestart") {
				continue // it returns a warning of the start, which has a field instead of a mark
			}
			ast.Inspect(d, func(n ast.Node) bool {
				if literal, ok := n.(*ast.BasicLit); ok && restarts.MatchString(constantText(literal)) {
					t.Errorf("%s: add a mark from agent/doctor/restart.go to %s", pattern, literal.Value)
				}
				sum, isSum := n.(*ast.BinaryExpr)
				return !isSum || !restartMark.MatchString(lastName(sum.Y))
			})
		}
	}
}

func setsField(d ast.Decl, name string) bool {
	for n := range ast.Preorder(d) {
		if field, ok := n.(*ast.KeyValueExpr); ok && lastName(field.Key) == name {
			return true
		}
	}
	return false
}

// readFiles returns the content of the files that match pattern.
func readFiles(t *testing.T, pattern string) (text string) {
	paths, err := filepath.Glob(pattern)
	testutil.Require(t, err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		testutil.Require(t, err)
		text += string(content)
	}
	return text
}

// sections returns the lines of a list by their heading.
func sections(t *testing.T, path string) map[string][]string {
	steps, heading := make(map[string][]string), ""
	for line := range strings.Lines(readFiles(t, path)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			heading = line[1 : len(line)-1]
		} else if line != "" && line[0] != '#' {
			steps[heading] = append(steps[heading], line)
		}
	}
	return steps
}

// stepsInSources returns the texts that can reach a variable, field or parameter whose name ends in
// "remedy", and the remedies of warnings, split into steps.
func stepsInSources(t *testing.T) map[string]bool {
	steps := make(map[string]bool)
	for _, pattern := range sources {
		f := &flow{values: make(map[name][]value), funcs: make(map[string][]*ast.FuncDecl), seen: make(map[name]bool), steps: steps}
		decls := declarations(t, pattern)
		for _, d := range decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				f.funcs[fn.Name.Name] = append(f.funcs[fn.Name.Name], fn)
			}
		}
		for _, d := range decls {
			f.index(d)
		}
		for n := range f.values {
			if strings.HasSuffix(strings.ToLower(n.text), "remedy") {
				f.follow(n)
			}
		}
	}
	for _, pattern := range warningSources {
		f := &flow{steps: steps}
		for _, d := range declarations(t, pattern) {
			ast.Inspect(d, f.addWarning)
		}
	}
	return steps
}

// declarations parses the files that match pattern, except tests.
func declarations(t *testing.T, pattern string) (decls []ast.Decl) {
	paths, _ := filepath.Glob(root + pattern) // the pattern is valid
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		testutil.Require(t, err)
		decls = append(decls, file.Decls...)
	}
	if len(decls) == 0 {
		t.Errorf("no source matches %s", pattern)
	}
	return decls
}

// constantText returns the literal parts of a text.
func constantText(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value) // empty for a number
		return text
	case *ast.BinaryExpr:
		return constantText(n.X) + constantText(n.Y)
	}
	return varies
}

// addWarning adds the remedy of n if that is a text with one, and otherwise asks for its parts.
func (f *flow) addWarning(n ast.Node) bool {
	if field, ok := n.(*ast.KeyValueExpr); ok && lastName(field.Key) == "help" {
		return false
	}
	_, remedy, found := strings.Cut(constantText(n), "; ")
	f.addSteps(remedy)
	return !found
}

// name is an identifier in a function, or in the package if fn is nil.
type name struct {
	fn   *ast.FuncDecl
	text string
}

// value is an expression in a function.
type value struct {
	fn   *ast.FuncDecl
	expr ast.Expr
}

// flow follows texts through the assignments, calls and results of one package, by their names.
type flow struct {
	values map[name][]value
	funcs  map[string][]*ast.FuncDecl
	seen   map[name]bool
	steps  map[string]bool
}

// lastName returns the identifier with which e ends, or "".
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// fieldNames returns the names of parameters or results. A result without one is named "".
func fieldNames(list *ast.FieldList) (names []string) {
	for _, field := range list.List {
		if len(field.Names) == 0 {
			names = append(names, "")
		}
		for _, n := range field.Names {
			names = append(names, n.Name)
		}
	}
	return names
}

// index notes the values that d gives to names.
func (f *flow) index(d ast.Decl) {
	fn, _ := d.(*ast.FuncDecl)
	closures := make(map[string]*ast.FuncType)
	set := func(names []string, exprs []ast.Expr) {
		for i, e := range exprs[:min(len(names), len(exprs))] {
			if lit, ok := e.(*ast.FuncLit); ok {
				closures[names[i]] = lit.Type
			}
			f.values[name{fn, names[i]}] = append(f.values[name{fn, names[i]}], value{fn, e})
		}
	}
	// Only parameters for remedies are followed. Others would bring in the texts of findings.
	pass := func(to *ast.FuncType, args []ast.Expr) {
		if i := slices.Index(fieldNames(to.Params), "remedy"); i >= 0 && i < len(args) {
			set([]string{"remedy"}, args[i:])
		}
	}
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, e := range n.Lhs[:len(n.Rhs)] {
				set([]string{lastName(e)}, n.Rhs[i:])
			}
		case *ast.ValueSpec:
			set(fieldNames(&ast.FieldList{List: []*ast.Field{{Names: n.Names}}}), n.Values)
		case *ast.KeyValueExpr:
			if strings.EqualFold(lastName(n.Key), "remedy") {
				set([]string{"remedy"}, []ast.Expr{n.Value})
			}
		case *ast.ReturnStmt:
			if fn != nil && fn.Type.Results != nil && lastName(fn.Type.Results.List[0].Type) == "string" {
				set(fieldNames(fn.Type.Results), n.Results)
			}
		case *ast.CallExpr:
			for _, callee := range f.funcs[lastName(n.Fun)] {
				pass(callee.Type, n.Args)
			}
			if closure := closures[lastName(n.Fun)]; closure != nil {
				pass(closure, n.Args)
			}
		}
		return true
	})
}

var verb = regexp.MustCompile(`%(\[\d\])?[a-z]`)

// follow adds the steps in the values of n.
func (f *flow) follow(n name) {
	if f.seen[n] {
		return
	}
	f.seen[n] = true
	for _, v := range f.values[n] {
		f.add(v)
	}
}

func (f *flow) add(v value) { f.addSteps(f.text(v)) }

// addSteps adds the steps of a remedy. A single word is not a step.
func (f *flow) addSteps(remedy string) {
	for step := range strings.SplitSeq(verb.ReplaceAllString(remedy, varies), ";") {
		step = strings.Trim(step, varies+" :,")
		if strings.Contains(step, " ") {
			f.steps[step] = true
		}
	}
}

// text returns the constant parts of v, and adds the steps of the others.
func (f *flow) text(v value) string {
	switch e := v.expr.(type) {
	case *ast.BasicLit:
		return constantText(e)
	case *ast.BinaryExpr:
		return f.text(value{v.fn, e.X}) + f.text(value{v.fn, e.Y})
	case *ast.Ident, *ast.SelectorExpr:
		if !ast.IsExported(lastName(e)) { // such as the Text of an error
			f.follow(name{v.fn, lastName(e)})
			f.follow(name{nil, lastName(e)})
		}
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			f.add(value{v.fn, element})
		}
	case *ast.CallExpr:
		for _, callee := range f.funcs[lastName(e.Fun)] {
			f.follow(name{callee, ""})
		}
		for _, arg := range e.Args {
			f.add(value{v.fn, arg})
		}
	}
	return varies
}
