package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// A reader of the papers enters the code through this table, so a rename must not leave it behind.
func TestTableOfThePapersNamesExistingFunctions(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(moduleRoot, "docs/internals/architecture.md"))
	testutil.Require(t, err)
	_, section, _ := strings.Cut(string(page), "\n## From the papers to the code\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, rows, _ := strings.Cut(section, "|---|\n")
	names := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(rows, -1)
	if len(names) < 5 {
		t.Fatalf("%d names found, want at least 5: this test expects another format of the page", len(names))
	}
	for _, name := range names {
		pkg, function, _ := strings.Cut(name[1], ".")
		if !declaresFunction(t, "swim/internal/"+pkg, function) {
			t.Errorf("Architecture names %s, but swim/internal/%s has no such function or method", name[1], pkg)
		}
	}
}

func declaresFunction(t *testing.T, folder, name string) bool {
	t.Helper()
	for _, f := range sourceFiles(t, folder) {
		for _, d := range f.Decls {
			if function, ok := d.(*ast.FuncDecl); ok && function.Name.Name == name {
				return true
			}
		}
	}
	return false
}
