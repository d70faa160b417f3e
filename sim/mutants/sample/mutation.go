//go:build unix

package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// A mutation is one small change of the code.
type mutation struct {
	id     int    // selects it in a test program
	name   string // file:line:column:kind
	what   string
	suites []string // folders with the tests that should notice it
}

func (m mutation) String() string { return m.name + " " + m.what }

// An insertion adds text to a source file. It never adds a line, so that positions stay valid.
type insertion struct {
	offset int
	order  int // among those at one offset
	text   string
}

// A mutator finds the mutations of one file.
type mutator struct {
	fset       *token.FileSet
	source     []byte
	firstID    int
	mutations  []mutation
	insertions []insertion
}

// mutate returns the mutations of a file, numbered from firstID, and a source that has them all.
func mutate(name string, source []byte, firstID int) ([]mutation, []byte, error) {
	m := mutator{fset: token.NewFileSet(), source: source, firstID: firstID}
	file, err := parser.ParseFile(m.fset, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	ast.PreorderStack(file, nil, m.visit)
	if len(m.mutations) == 0 {
		return nil, source, nil
	}
	m.wrap(file.Name, "", `; import "serf/`+switchFolder+`"`)
	slices.SortFunc(m.insertions, func(a, b insertion) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	var planted []byte
	done := 0
	for _, in := range m.insertions {
		planted = append(append(planted, source[done:in.offset]...), in.text...)
		done = in.offset
	}
	return m.mutations, append(planted, source[done:]...), nil
}

func (m *mutator) visit(n ast.Node, parents []ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok != token.CONST
	case *ast.IfStmt:
		if isAssertion(n) {
			return false
		}
		m.guard(n)
	case *ast.SwitchStmt:
		m.cases(n)
	case *ast.BinaryExpr:
		m.operands(n)
	case *ast.CallExpr:
		m.bounds(n)
	case ast.Stmt:
		if isDroppable(n) && slices.Contains(statementsOf(parents[len(parents)-1]), n) {
			m.wrap(n, fmt.Sprintf("if !planted.On(%d) { ", m.add(n, "statement", "drop")), " }")
		}
	}
	return true
}

// guard drops the condition of an if: an early exit is never taken, and any other body always runs.
// With an else, the first branch is never taken.
func (m *mutator) guard(n *ast.IfStmt) {
	if n.Else != nil || len(n.Body.List) == 0 {
		m.force(n.Cond, "branch", false)
		return
	}
	switch n.Body.List[len(n.Body.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		m.force(n.Cond, "guard", false)
	default:
		m.force(n.Cond, "guard", true)
	}
}

// cases drops each condition of a switch without a tag.
func (m *mutator) cases(n *ast.SwitchStmt) {
	if n.Tag != nil {
		return
	}
	for _, clause := range n.Body.List {
		for _, condition := range clause.(*ast.CaseClause).List {
			m.force(condition, "branch", false)
		}
	}
}

// operands drops each operand of && and ||.
func (m *mutator) operands(n *ast.BinaryExpr) {
	if n.Op != token.LAND && n.Op != token.LOR {
		return
	}
	for _, operand := range []ast.Expr{n.X, n.Y} {
		if chain, ok := operand.(*ast.BinaryExpr); !ok || chain.Op != n.Op {
			m.force(operand, map[token.Token]string{token.LAND: "and", token.LOR: "or"}[n.Op], n.Op == token.LAND)
		}
	}
}

// force gives a condition a fixed value. A test reaches the mutation only if the value differs.
func (m *mutator) force(condition ast.Expr, kind string, value bool) {
	if value {
		m.wrap(condition, "((", fmt.Sprintf(") || planted.On(%d))", m.add(condition, kind, "always")))
	} else {
		m.wrap(condition, "((", fmt.Sprintf(") && !planted.On(%d))", m.add(condition, kind, "never")))
	}
}

// bounds exchanges min and max, and drops each of their arguments.
func (m *mutator) bounds(n *ast.CallExpr) {
	isBound := isCall(n, "min") || isCall(n, "max")
	if !isBound || len(n.Args) < 2 {
		return
	}
	id := m.add(n, "swap", "exchange min and max in")
	for _, argument := range n.Args {
		m.add(argument, "bound", "drop the argument")
	}
	m.wrap(n.Fun, "planted.Bound_", "")
	m.wrap(n.Args[0], fmt.Sprint(id, ", "), "")
}

func (m *mutator) add(n ast.Node, kind, verb string) (id int) {
	from, to := m.fset.Position(n.Pos()), m.fset.Position(n.End())
	code := strings.Join(strings.Fields(string(m.source[from.Offset:to.Offset])), " ")
	id = m.firstID + len(m.mutations)
	m.mutations = append(m.mutations, mutation{id: id, name: fmt.Sprint(from, ":", kind), what: fmt.Sprintf("%s `%.100s`", verb, code)})
	return id
}

// wrap puts text around a node. Call it for outer nodes first.
func (m *mutator) wrap(n ast.Node, before, after string) {
	order := len(m.insertions) + 1
	m.insertions = append(m.insertions,
		insertion{m.fset.Position(n.Pos()).Offset, order, before},
		insertion{m.fset.Position(n.End()).Offset, -order, after})
}

func statementsOf(n ast.Node) []ast.Stmt {
	switch n := n.(type) {
	case *ast.BlockStmt:
		return n.List
	case *ast.CaseClause:
		return n.Body
	case *ast.CommClause:
		return n.Body
	}
	return nil
}

// isDroppable reports whether s is a simple statement that declares nothing.
func isDroppable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.ExprStmt:
		return !isCall(s.X, "panic") && !isLockCall(s.X)
	case *ast.DeferStmt:
		return !isLockCall(s.Call)
	case *ast.IncDecStmt, *ast.SendStmt, *ast.GoStmt:
		return true
	}
	return false
}

// isLockCall reports whether e takes or releases a mutex. Without one half of such a pair any test
// panics or hangs, which says nothing about the test.
func isLockCall(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && slices.Contains([]string{"Lock", "Unlock", "RLock", "RUnlock"}, method.Sel.Name)
}

// isAssertion reports whether n only panics or checks invariants. Such code is a test itself.
func isAssertion(n *ast.IfStmt) bool {
	if name, ok := n.Cond.(*ast.Ident); ok && strings.EqualFold(name.Name, "invariants") {
		return true
	}
	if n.Else != nil || len(n.Body.List) != 1 {
		return false
	}
	s, ok := n.Body.List[0].(*ast.ExprStmt)
	return ok && isCall(s.X, "panic")
}

func isCall(e ast.Expr, function string) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	name, ok := call.Fun.(*ast.Ident)
	return ok && name.Name == function
}
