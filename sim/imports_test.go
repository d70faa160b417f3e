package sim

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mayImport lists the packages of this module that each package may import outside its tests. A
// package that is not listed may import none. An entry that ends in /... stands for the package and
// all packages below it.
var mayImport = map[string][]string{
	"swim/msgpack": nil, "swim/paged": nil, "broadcast": nil, "membership/lamport": nil,
	"transport": nil, "agent/file": nil, "agent/journal": nil,
	"agent/internal/systimer": nil, "agent/internal/addrwatch": nil, "agent/typo": nil,
	"agent/internal/reaper": nil, "agent/internal/force": nil,
	"sim/chart": nil, "sim/real/process": nil,

	"swim":                  {"broadcast", "swim/msgpack", "swim/paged"},
	"eventbus":              {"broadcast", "swim/msgpack", "membership/lamport"},
	"membership/coordinate": {"swim/msgpack"},
	"membership/snapshot":   {"eventbus", "membership/lamport"},
	"membership":            {"swim/...", "eventbus", "broadcast", "membership/..."},
	"transport/envelope":    {"swim/msgpack"},
	"transport/memnet":      {"transport"},

	"agent": {
		"membership/...", "eventbus", "swim", "transport", "transport/envelope", "agent/file",
		"agent/internal/addrlist", "agent/internal/addrwatch", "agent/internal/diag", "agent/internal/snapfile",
		"agent/internal/runlink", "agent/internal/systimer", "agent/internal/updates", "agent/journal",
		"agent/internal/force",
	},
	"agent/agenttest": {"agent", "transport/memnet"},
	"agent/check":     {"agent", "agent/internal/procgroup", "agent/journal"},
	"agent/config": {
		"agent", "agent/auth", "agent/check", "agent/file", "agent/handler", "agent/internal/addrlist",
		"agent/internal/sshsig", "agent/journal", "agent/telemetry", "agent/typo", "membership",
		"transport", "transport/envelope",
	},
	"agent/doctor": {
		"agent", "agent/file", "agent/internal/diag", "agent/journal", "eventbus", "membership", "swim",
		"transport", "transport/envelope",
	},
	"agent/internal/diag":     {"agent/journal", "eventbus", "swim/...", "transport", "transport/envelope"},
	"agent/discover":          {"agent/journal", "membership", "eventbus"},
	"agent/dns":               {"agent", "agent/internal/control", "agent/journal", "eventbus", "membership"},
	"agent/internal/control":  {"agent", "agent/auth", "agent/journal", "eventbus", "membership"},
	"agent/handler":           {"agent", "agent/internal/runlink", "agent/internal/procgroup", "agent/internal/reaper", "agent/journal", "eventbus"},
	"agent/internal/addrlist": {"agent/file", "agent/internal/procgroup", "agent/journal"},
	"agent/internal/snapfile": {"agent/file", "agent/journal", "membership/snapshot"},
	"agent/internal/updates":  {"eventbus"},
	"agent/auth":              {"agent/file"},
	"agent/httpapi": {
		"agent", "agent/auth", "agent/doctor", "agent/handler", "agent/internal/control", "agent/journal", "agent/rpc",
		"agent/typo", "eventbus", "membership", "membership/coordinate", "transport/envelope",
	},
	"agent/rpc": {
		"agent", "agent/auth", "agent/doctor", "agent/file", "agent/internal/control", "agent/internal/force", "agent/journal",
		"eventbus", "membership/coordinate", "swim/msgpack",
	},
	"agent/run": {
		"agent", "agent/check", "agent/handler", "agent/internal/runlink", "agent/internal/sshsig",
		"agent/journal", "eventbus", "swim/msgpack",
	},
	"agent/internal/procgroup": {"agent/internal/reaper"},
	"agent/internal/sshsig":    {"agent/file"},
	"cmd/serf/internal/sshkey": {"agent/file", "agent/journal"},
	"agent/telemetry":          {"agent", "agent/journal"},

	"cmd/serf":                   {"agent/...", "eventbus", "membership/...", "cmd/serf/internal/..."},
	"cmd/serf/demo":              {"agent/rpc", "sim/real/process"},
	"cmd/serf/internal/agentcmd": {"agent/...", "eventbus", "membership/..."},
	"cmd/serf/internal/display":  {"agent/rpc"},
	"cmd/serf/internal/watch":    {"agent", "agent/journal", "agent/rpc", "cmd/serf/internal/display"},
	"cmd/serfsim": {
		"agent/config", "agent/journal", "membership", "sim", "sim/experiment", "sim/chart", "eventbus", "swim",
		"transport/envelope",
	},

	"sim":            {"membership/...", "eventbus", "swim/...", "broadcast", "transport/envelope"},
	"sim/experiment": {"sim", "sim/chart", "membership", "eventbus", "swim"},
	"sim/transcript": {"swim"},
	"sim/testutil":   {"sim/real/process"},
}

func TestImportsGoOneWay(t *testing.T) {
	seen := 0
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || d.Name() == "bin" || strings.HasPrefix(d.Name(), ".") && d.Name() != "..") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		seen++
		from := filepath.ToSlash(strings.TrimPrefix(filepath.Dir(path), ".."+string(filepath.Separator)))
		for _, to := range ownImports(t, path) {
			if !allowed(from, to) {
				t.Errorf("%s: %s must not import %s: see mayImport", path, from, to)
			}
		}
		return nil
	})
	if err != nil || seen < 100 {
		t.Fatalf("checked %d files: %v", seen, err)
	}
}

func TestForbiddenImportsAreFound(t *testing.T) {
	for _, forbidden := range [][2]string{
		{"swim", "membership"}, {"swim", "transport/envelope"}, {"membership", "agent"}, {"agent", "agent/rpc"},
		{"transport", "swim"}, {"agent/config", "cmd/serf"}, {"sim", "agent"}, {"a/new/one", "swim"},
	} {
		if allowed(forbidden[0], forbidden[1]) {
			t.Errorf("%s may import %s", forbidden[0], forbidden[1])
		}
	}
}

func TestAllowedImportsHaveNoCycle(t *testing.T) {
	var visit func(from string, path []string)
	visit = func(from string, path []string) {
		if slices.Contains(path, from) {
			t.Fatalf("import cycle: %s", strings.Join(append(path, from), " -> "))
		}
		for to := range mayImport {
			if to != from && allowed(from, to) {
				visit(to, append(slices.Clone(path), from))
			}
		}
	}
	for from := range mayImport {
		visit(from, nil)
	}
}

// allowed reports whether package from may import package to. Both are folders of this module.
func allowed(from, to string) bool {
	if to == "internal/sockerr" { // for all code that has sockets
		top, _, _ := strings.Cut(from, "/")
		return from == "transport" || top == "agent" || top == "cmd"
	}
	return slices.ContainsFunc(mayImport[from], func(entry string) bool {
		root, tree := strings.CutSuffix(entry, "/...")
		return to == root || tree && strings.HasPrefix(to, root+"/")
	})
}

// ownImports returns the folders of this module that the file imports.
func ownImports(t *testing.T, path string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var own []string
	for _, spec := range f.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		if below, ok := strings.CutPrefix(name, "serf/"); ok {
			own = append(own, below)
		}
	}
	return own
}
