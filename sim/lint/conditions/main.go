// Conditions fails if the Go files below the given folders have a branch that is hard to read:
//
//   - An && is an operand of || without parentheses.
//   - A case of a switch is empty, and has no comment on why nothing happens.
//
// It reads all files, whatever their build tags, but leaves out folders called testdata. The cases
// of a select may be empty, because they have already sent or received.
//
// Usage:
//
//	go run ./sim/lint/conditions folder...
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

const (
	mixedOperators = "&& is an operand of ||: put it in parentheses, or give it a name"
	emptyCase      = "the case is empty: say in a comment inside it why nothing happens"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: conditions folder...")
		os.Exit(2)
	}
	findings, err := checkFolders(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "conditions:", err)
		os.Exit(2)
	}
	for _, finding := range findings {
		fmt.Println(finding)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// checkFolders returns a line for each finding in the Go files below the folders.
func checkFolders(folders []string) ([]string, error) {
	var findings []string
	for _, folder := range folders {
		err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if entry.IsDir() && entry.Name() == "testdata" {
				return filepath.SkipDir
			}
			if entry.IsDir() || filepath.Ext(path) != ".go" {
				return nil
			}
			inFile, err := checkFile(path)
			findings = append(findings, inFile...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return findings, nil
}

func checkFile(path string) ([]string, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var findings []string
	report := func(at token.Pos, text string) {
		findings = append(findings, fmt.Sprintf("%v: %s", fset.Position(at), text))
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.BinaryExpr:
			for _, operand := range []ast.Expr{node.X, node.Y} {
				if and, ok := operand.(*ast.BinaryExpr); ok && node.Op == token.LOR && and.Op == token.LAND {
					report(and.Pos(), mixedOperators)
				}
			}
		case *ast.BlockStmt:
			for i, statement := range node.List {
				clause, ok := statement.(*ast.CaseClause)
				if !ok || len(clause.Body) > 0 {
					continue
				}
				end := node.Rbrace
				if i+1 < len(node.List) {
					end = node.List[i+1].Pos()
				}
				if !hasComment(fset, file, clause, end) {
					report(clause.Pos(), emptyCase)
				}
			}
		}
	}
	return findings, nil
}

// hasComment reports whether an empty case, which reaches up to end, has a comment. A comment that
// is indented like the word "case" is about the next case, and does not count.
func hasComment(fset *token.FileSet, file *ast.File, clause *ast.CaseClause, end token.Pos) bool {
	return slices.ContainsFunc(file.Comments, func(c *ast.CommentGroup) bool {
		inside := clause.Colon < c.Pos() && c.Pos() < end
		return inside && fset.Position(c.Pos()).Column > fset.Position(clause.Pos()).Column
	})
}
