package agent

import (
	"go/ast"
	"go/doc"
	"path"
	"strings"
	"testing"
)

func TestSignaturesNameNoOtherPackageOfModule(t *testing.T) {
	p := documentation(t)
	ours := make(map[string]bool)
	for _, imported := range p.Imports {
		if strings.HasPrefix(imported, "serf/") {
			ours[path.Base(imported)] = true
		}
	}
	if !ours["membership"] {
		t.Fatalf("package membership is not among the imports %q", p.Imports)
	}
	for name, declaration := range exportedSignatures(p) {
		for node := range ast.Preorder(declaration) {
			if s, ok := node.(*ast.SelectorExpr); ok && ours[s.X.(*ast.Ident).Name] {
				t.Errorf("%s names %s.%s: use an alias from types.go", name, s.X, s.Sel)
			}
		}
	}
}

// exportedSignatures returns the types of functions and methods, and all types except aliases.
func exportedSignatures(p *doc.Package) map[string]ast.Expr {
	signatures := make(map[string]ast.Expr)
	add := func(functions []*doc.Func) {
		for _, f := range functions {
			signatures[strings.TrimSpace(f.Recv+" "+f.Name)] = f.Decl.Type
		}
	}
	add(p.Funcs)
	for _, typ := range p.Types {
		add(typ.Funcs)
		add(typ.Methods)
		if spec := typ.Decl.Specs[0].(*ast.TypeSpec); !spec.Assign.IsValid() {
			signatures[typ.Name] = spec.Type
		}
	}
	return signatures
}
