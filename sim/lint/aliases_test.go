package lint

import (
	"go/ast"
	"go/token"
	"path"
	"strings"
	"testing"
)

// go doc shows no fields for an alias, so its comment must name the type that has them.
func TestCommentOfAnAliasLeadsToItsFields(t *testing.T) {
	for _, folder := range []string{"swim", "membership", "agent/run"} {
		checked := 0
		for _, f := range sourceFiles(t, folder) {
			for spec, comment := range commentedTypes(f) {
				pkg, name := aliasTarget(f, spec)
				if pkg == "" || !spec.Name.IsExported() || strings.Contains(comment, "Deprecated:") {
					continue
				}
				checked++
				if link := "[" + pkg + "." + name + "]"; !strings.Contains(comment, link) {
					t.Errorf("the comment of %s.%s lacks %s", folder, spec.Name, link)
				}
				if !declaresType(t, pkg, name) {
					t.Errorf("%s.%s stands for another alias, %s.%s: use the type itself", folder, spec.Name, pkg, name)
				}
			}
		}
		if checked == 0 {
			t.Errorf("found no alias in %s", folder)
		}
	}
}

// commentedTypes returns the types of f, each with the comment that go doc shows for it.
func commentedTypes(f *ast.File) map[*ast.TypeSpec]string {
	comments := make(map[*ast.TypeSpec]string)
	for _, d := range f.Decls {
		if group, ok := d.(*ast.GenDecl); ok && group.Tok == token.TYPE {
			for _, s := range group.Specs {
				spec := s.(*ast.TypeSpec)
				if comments[spec] = spec.Doc.Text(); spec.Doc == nil {
					comments[spec] = group.Doc.Text()
				}
			}
		}
	}
	return comments
}

// aliasTarget returns the import path and name of the type that spec stands for. They are empty
// unless spec is an alias of a type in another package.
func aliasTarget(f *ast.File, spec *ast.TypeSpec) (pkg, name string) {
	target := spec.Type
	if generic, ok := target.(*ast.IndexExpr); ok {
		target = generic.X
	}
	if selector, ok := target.(*ast.SelectorExpr); ok && spec.Assign.IsValid() {
		for _, imported := range f.Imports {
			if pkg := strings.Trim(imported.Path.Value, `"`); path.Base(pkg) == selector.X.(*ast.Ident).Name {
				return pkg, selector.Sel.Name
			}
		}
	}
	return "", ""
}

// declaresType reports whether pkg has a type with the name that is not an alias.
func declaresType(t *testing.T, pkg, name string) bool {
	for _, f := range sourceFiles(t, strings.TrimPrefix(pkg, "serf/")) {
		for spec := range commentedTypes(f) {
			if spec.Name.Name == name {
				return !spec.Assign.IsValid()
			}
		}
	}
	return false
}
