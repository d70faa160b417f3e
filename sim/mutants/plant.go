package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// All bugs are planted in one copy of the sources, which is built once. A function with a bug
// starts with a copy of its body that has the bug. The environment variable bugVariable selects the
// bug.

const bugVariable = "SERF_PLANTED_BUG"

// switchSource is the package that selects the bug.
const switchSource = `package planted

import (
	"os"
	"strconv"
)

var bug, _ = strconv.Atoi(os.Getenv("` + bugVariable + `"))

// Is reports whether the bug with this number is selected.
func Is(number int) bool { return bug == number }
`

var packageClause = regexp.MustCompile(`(?m)^package .*$`)

// plant writes all mutants to dir. It returns the name of a file for the option -overlay of the go
// command, with which the bugs are part of the sources in root.
func plant(root, dir string, mutants []mutant) (overlay string, err error) {
	replace := make(map[string]string)
	write := func(name string, text []byte) error {
		to := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		replace[filepath.Join(root, filepath.FromSlash(name))] = to
		return os.WriteFile(to, text, 0o600)
	}
	if err := write("swim/planted/planted.go", []byte(switchSource)); err != nil {
		return "", err
	}
	files := make(map[string][]byte)
	for i, m := range mutants {
		original, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(m.file)))
		if err != nil {
			return "", err
		}
		if files[m.file] == nil {
			files[m.file] = packageClause.ReplaceAll(original, []byte("$0\n\nimport \"serf/swim/planted\"\n"))
		}
		if files[m.file], err = m.plant(original, files[m.file], i+1); err != nil {
			return "", fmt.Errorf("%s: %s: %w", m.what, m.file, err)
		}
	}
	for name, text := range files {
		if err := write(name, text); err != nil {
			return "", err
		}
	}
	overlay = filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	return overlay, os.WriteFile(overlay, text, 0o600)
}

// plant adds the bug to text, which may already have others. number selects it.
func (m *mutant) plant(original, text []byte, number int) ([]byte, error) {
	if n := bytes.Count(original, []byte(m.old)); n != 1 {
		return nil, fmt.Errorf("there are %d places like %q, not 1: the code has changed, change the mutant", n, m.old)
	}
	head, body, results, err := function(original, bytes.Index(original, []byte(m.old)))
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(body, []byte(m.old)) {
		return nil, fmt.Errorf("%q is not in one function", m.old)
	}
	changed := bytes.Replace(body, []byte(m.old), []byte(m.new), 1)
	if !results {
		changed = append(changed, "\nreturn\n"...)
	}
	start := bytes.Index(text, head)
	if start < 0 {
		return nil, fmt.Errorf("function %q is missing", head)
	}
	start += len(head)
	bug := fmt.Appendf(nil, "\nif planted.Is(%d) {%s}\n", number, changed)
	return bytes.Join([][]byte{text[:start], bug, text[start:]}, nil), nil
}

// function returns the parts of the function around an offset: the text up to the brace of its
// body, the body without braces, and whether it has results.
func function(source []byte, offset int) (head, body []byte, results bool, err error) {
	set := token.NewFileSet()
	f, err := parser.ParseFile(set, "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, false, err
	}
	at := func(p token.Pos) int { return set.Position(p).Offset }
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && at(fn.Pos()) <= offset && offset < at(fn.End()) {
			open, end := at(fn.Body.Lbrace)+1, at(fn.Body.Rbrace)
			return source[at(fn.Pos()):open], source[open:end], fn.Type.Results != nil, nil
		}
	}
	return nil, nil, false, fmt.Errorf("the place is outside of functions")
}
