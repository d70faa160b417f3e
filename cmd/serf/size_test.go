package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestTemplatesAreNotLinked keeps the program 1.4 MB smaller. Templates call methods by name, so
// that the linker must keep all exported methods if any reachable code executes one.
func TestTemplatesAreNotLinked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "serf")
	if out, err := exec.Command("go", "build", "-tags", "codec.notfastpath", "-ldflags=-w", "-o", path, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	symbols, err := exec.Command("go", "tool", "nm", path).Output()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(symbols), "main.main") {
		t.Fatal("the symbols of the program are missing")
	}
	for _, name := range []string{"text/template.(*Template).Execute", "html/template.(*Template).Execute"} {
		if strings.Contains(string(symbols), name) {
			t.Errorf("%s is part of the program", name)
		}
	}
}
