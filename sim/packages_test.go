package sim

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A kind says how strict the rules for the code of a package are. Each includes the one before.
type kind int

const (
	plain kind = iota
	timed      // computes deadlines of the protocol, so it must not use the time of day
	pure       // deterministic: no goroutines, clocks or I/O
)

// packages has a row for each package of this module: its kind, and the packages of this module
// that it may import outside its tests. A name that ends in /... includes all packages below it.
var packages = map[string]struct {
	kind    kind
	imports string
}{
	"broadcast":    {pure, ""},
	"swim":         {pure, "broadcast swim/..."},
	"swim/msgpack": {pure, ""},
	"swim/paged":   {pure, ""},

	"swim/internal/effect": {pure, "broadcast swim/internal/table swim/internal/wire"},
	"swim/internal/env":    {pure, "swim/internal/effect swim/internal/table swim/internal/timer"},
	"swim/internal/gossip": {pure, `broadcast swim/internal/effect swim/internal/env swim/internal/peers
		swim/internal/table swim/internal/timer swim/internal/wire`},
	"swim/internal/judge": {pure, `broadcast swim/internal/effect swim/internal/env swim/internal/gossip
		swim/internal/lifeguard swim/internal/local swim/internal/peers swim/internal/ping
		swim/internal/schedule swim/internal/table swim/internal/timer swim/internal/wire`},
	"swim/internal/lifeguard": {pure, ""},
	"swim/internal/local": {pure, `broadcast swim/internal/effect swim/internal/env swim/internal/gossip
		swim/internal/lifeguard swim/internal/peers swim/internal/table swim/internal/wire`},
	"swim/internal/parttest": {pure, `broadcast swim/internal/effect swim/internal/env swim/internal/gossip
		swim/internal/judge swim/internal/lifeguard swim/internal/local swim/internal/peers swim/internal/ping
		swim/internal/schedule swim/internal/stream swim/internal/table swim/internal/timer swim/internal/wire`},
	"swim/internal/peers": {pure, "swim/internal/table swim/internal/timer"},
	"swim/internal/ping": {pure, `swim/internal/effect swim/internal/env swim/internal/gossip
		swim/internal/peers swim/internal/schedule swim/internal/stream swim/internal/table swim/internal/timer
		swim/internal/wire swim/msgpack`},
	"swim/internal/probe": {pure, `swim/internal/effect swim/internal/env swim/internal/gossip
		swim/internal/judge swim/internal/lifeguard swim/internal/peers swim/internal/ping
		swim/internal/schedule swim/internal/table swim/internal/timer swim/internal/wire`},
	"swim/internal/pushpull": {pure, `swim/internal/effect swim/internal/env swim/internal/judge
		swim/internal/peers swim/internal/ping swim/internal/schedule swim/internal/stream swim/internal/table
		swim/internal/wire`},
	"swim/internal/schedule": {pure, "swim/internal/env swim/internal/table swim/internal/timer"},
	"swim/internal/stream":   {pure, "swim/internal/effect swim/internal/env swim/internal/wire"},
	"swim/internal/table":    {pure, "broadcast swim/paged"},
	"swim/internal/timer":    {pure, ""},
	"swim/internal/wire":     {pure, "swim/internal/table swim/msgpack"},

	"eventbus":              {pure, "broadcast membership/lamport swim/msgpack"},
	"membership":            {pure, "broadcast eventbus membership/... swim/..."},
	"membership/coordinate": {pure, "swim/msgpack"},
	"membership/lamport":    {pure, ""},
	"membership/snapshot":   {pure, "eventbus membership/lamport"},

	"membership/internal/wire":   {pure, "eventbus swim/msgpack"},
	"membership/internal/effect": {pure, "eventbus membership/snapshot swim swim/msgpack"},
	"membership/internal/env":    {pure, "eventbus membership/internal/effect membership/internal/wire membership/snapshot swim"},
	"membership/internal/roster": {pure, `broadcast eventbus membership/internal/env membership/internal/wire
		membership/lamport swim swim/msgpack swim/paged`},
	"membership/internal/spread": {pure, "broadcast membership/internal/effect membership/internal/env swim"},
	"membership/internal/persist": {pure, `eventbus membership/internal/effect membership/internal/env
		membership/lamport membership/snapshot`},
	"membership/internal/command": {pure, "broadcast membership/internal/effect membership/internal/env swim"},
	"membership/internal/keyring": {pure, "eventbus membership/internal/effect"},
	"membership/internal/delivery": {pure, `eventbus membership/internal/effect membership/internal/env
		membership/internal/persist membership/internal/spread membership/internal/wire membership/lamport
		membership/snapshot`},
	"membership/internal/reconnect": {pure, `eventbus membership/internal/effect membership/internal/env
		membership/internal/persist membership/internal/roster membership/internal/spread membership/snapshot
		swim`},
	"membership/internal/join": {pure, `membership/internal/delivery membership/internal/effect
		membership/internal/env membership/internal/roster membership/snapshot swim`},
	"membership/internal/leave": {pure, `broadcast eventbus membership/internal/delivery membership/internal/effect
		membership/internal/env membership/internal/roster membership/internal/spread membership/internal/wire
		swim`},
	"membership/internal/parttest": {pure, `broadcast eventbus membership/internal/delivery membership/internal/effect
		membership/internal/env membership/internal/persist membership/internal/roster membership/internal/spread
		membership/snapshot swim`},
	"membership/internal/query": {pure, `eventbus membership/internal/delivery membership/internal/effect
		membership/internal/env membership/internal/keyring membership/internal/persist
		membership/internal/roster membership/internal/spread membership/lamport membership/snapshot swim`},
	"membership/internal/repair": {pure, `broadcast eventbus membership/internal/delivery
		membership/internal/effect membership/internal/env membership/internal/persist
		membership/internal/roster membership/internal/wire membership/lamport membership/snapshot swim`},

	"transport/sockerr":  {plain, ""},
	"transport":          {timed, "transport/sockerr"},
	"transport/envelope": {pure, "swim/msgpack"},
	"transport/memnet":   {plain, "transport"},

	"agent": {timed, `agent/file agent/internal/diag
		agent/internal/advertise agent/internal/inspect agent/internal/keystore agent/internal/link
		agent/internal/force agent/internal/runlink agent/internal/snapfile
		agent/internal/app agent/internal/joiner agent/internal/nss
		agent/internal/health agent/internal/logtext agent/internal/netaddr agent/internal/views
		agent/internal/systimer agent/internal/updates agent/journal eventbus
		transport/sockerr membership/... swim transport transport/envelope`},

	"agent/internal/advertise": {timed, `agent/internal/addrwatch agent/internal/health agent/internal/netaddr
		agent/internal/views agent/journal eventbus swim transport`},
	"agent/internal/inspect": {timed, `agent/internal/diag agent/internal/health agent/internal/keystore
		agent/internal/link agent/internal/snapfile agent/internal/views swim transport/envelope`},
	"agent/internal/keystore": {timed, `agent/file agent/internal/logtext agent/internal/views agent/journal eventbus
		membership transport/envelope`},
	"agent/internal/link": {timed, `agent/internal/diag agent/internal/health agent/internal/keystore
		agent/internal/logtext agent/internal/netaddr agent/internal/views agent/journal eventbus membership swim
		transport transport/envelope`},
	"agent/internal/runlink": {timed, "agent/internal/link agent/internal/release agent/internal/views agent/journal eventbus swim"},

	"agent/internal/app": {timed, `agent/internal/logtext agent/internal/netaddr agent/internal/updates agent/journal
		eventbus membership swim`},
	"agent/internal/joiner": {timed, `agent/internal/addrlist agent/internal/diag agent/internal/logtext
		agent/internal/netaddr agent/internal/views agent/journal eventbus membership swim transport transport/envelope
		transport/sockerr`},
	"agent/internal/nss": {timed, "agent/file"},
	"agent/internal/health": {timed, `agent/internal/diag agent/internal/netaddr agent/internal/views agent/journal
		agent/internal/servicetag eventbus membership swim`},
	"agent/internal/logtext": {timed, "agent/file agent/internal/netaddr agent/journal eventbus membership swim transport/envelope"},
	"agent/internal/netaddr": {timed, ""},
	"agent/internal/views":   {timed, "eventbus membership"},

	"agent/agenttest": {plain, "agent transport/memnet"},
	"agent/auth":      {plain, "agent/file"},
	"agent/check": {plain, `agent agent/internal/idledrain agent/internal/procgroup agent/internal/release
		agent/internal/runlink agent/internal/servicetag agent/journal membership`},
	"agent/config": {plain, `agent agent/auth agent/check agent/file agent/handler agent/internal/addrlist agent/internal/idledrain
		agent/internal/servicetag agent/internal/sshsig agent/journal agent/telemetry agent/typo transport/sockerr
		eventbus membership transport transport/envelope`},
	"agent/discover": {plain, "agent/journal eventbus membership"},
	"agent/dns":      {plain, "agent agent/internal/control agent/internal/servicetag agent/journal eventbus membership"},
	"agent/doctor": {plain, `agent agent/file agent/internal/diag agent/journal eventbus transport/sockerr
		agent/internal/addrlist agent/internal/servicetag membership swim transport transport/envelope`},
	"agent/file": {plain, ""},
	"agent/handler": {plain, `agent agent/internal/procgroup agent/internal/runlink agent/internal/views
		agent/journal eventbus agent/internal/reaper`},
	"agent/httpapi": {plain, `agent agent/auth agent/doctor agent/handler agent/internal/control agent/journal
		agent/internal/servicetag agent/rpc agent/typo eventbus membership membership/coordinate transport/envelope`},
	"agent/internal/addrlist":          {plain, "agent/file agent/internal/procgroup agent/journal"},
	"agent/internal/addrwatch":         {plain, ""},
	"agent/internal/control":           {plain, "agent agent/auth agent/internal/runlink agent/journal eventbus membership"},
	"agent/internal/diag":              {plain, "agent/journal eventbus membership transport/sockerr swim/... transport transport/envelope"},
	"agent/internal/force":             {plain, ""},
	"agent/internal/idledrain":         {plain, "agent/internal/servicetag agent/journal"},
	"agent/internal/procgroup":         {plain, "agent/internal/reaper"},
	"agent/internal/reaper":            {plain, ""},
	"agent/internal/release":           {pure, ""},
	"agent/internal/serverlist":        {pure, "agent/internal/servicetag"},
	"agent/internal/servicetag":        {pure, ""},
	"agent/internal/snapfile":          {plain, "agent/file agent/journal membership/snapshot"},
	"agent/internal/sshsig":            {plain, "agent/file"},
	"agent/internal/sshsig/sshsigtest": {plain, ""},
	"agent/internal/systimer":          {timed, ""},
	"agent/internal/updates":           {pure, "eventbus"},
	"agent/journal":                    {plain, ""},
	"agent/render": {plain, `agent agent/check agent/file agent/internal/procgroup agent/internal/reaper
		agent/internal/serverlist agent/internal/servicetag agent/journal agent/rpc`},
	"agent/rpc": {plain, `agent agent/auth agent/doctor agent/file agent/internal/control agent/internal/force
		agent/journal eventbus transport/sockerr membership/coordinate swim/msgpack`},
	"agent/run": {plain, `agent agent/check agent/handler agent/internal/diag agent/internal/runlink
		agent/file agent/internal/release agent/internal/servicetag agent/internal/sshsig agent/journal
		eventbus membership swim/msgpack`},
	"agent/telemetry": {plain, "agent agent/journal"},
	"agent/typo":      {plain, ""},

	"cmd/internal/blocking":      {plain, ""},
	"cmd/serf":                   {plain, "agent/... cmd/internal/blocking cmd/serf/internal/... eventbus transport/sockerr membership/..."},
	"cmd/serf/demo":              {plain, "transport/sockerr sim/real/process"},
	"cmd/serf/dist":              {plain, ""},
	"cmd/serf/dist/release":      {plain, ""},
	"cmd/serf/internal/agentcmd": {plain, "agent/... cmd/serf/internal/display cmd/serf/internal/secret eventbus transport transport/envelope transport/sockerr membership/..."},
	"cmd/serf/internal/display":  {plain, "agent/rpc"},
	"cmd/serf/internal/secret":   {plain, "agent/file"},
	"cmd/serf/internal/sshkey":   {plain, "agent/file agent/journal"},
	"cmd/serf/internal/watch":    {plain, "agent agent/config agent/journal agent/rpc cmd/internal/blocking cmd/serf/internal/display"},
	"cmd/serfsim": {plain, `agent/config agent/file agent/journal eventbus membership sim sim/chart sim/experiment swim
		cmd/internal/blocking transport/envelope`},

	"sim":                  {plain, "broadcast eventbus membership/... sim/internal/checker swim/... transport/envelope"},
	"sim/internal/checker": {plain, "eventbus membership membership/lamport swim"},
	"sim/chart":            {plain, ""},
	"sim/experiment":       {plain, "eventbus membership sim sim/chart sim/experiment/internal/... swim"},

	"sim/experiment/internal/harness": {plain, "eventbus membership sim"},
	"sim/experiment/internal/report":  {plain, "sim/chart"},
	"sim/experiment/internal/setting": {plain, "membership"},
	"sim/experiment/internal/study": {plain, `eventbus membership sim sim/chart sim/experiment/internal/harness
		sim/experiment/internal/report sim/experiment/internal/setting swim`},
	"sim/experiment/internal/sweep": {plain, `agent/typo sim/chart sim/experiment/internal/report
		sim/experiment/internal/setting sim/experiment/internal/study`},

	"sim/mutants":          {plain, ""},
	"sim/mutants/sample":   {plain, ""},
	"sim/proof/conditions": {plain, ""},
	"sim/proof/cross":      {plain, ""},
	"sim/proof/deprecated": {plain, ""},
	"sim/real":             {plain, ""},
	"sim/real/calibrate":   {plain, ""},
	"sim/real/compat":      {plain, ""},
	"sim/real/conform":     {plain, ""},
	"sim/real/doctor":      {plain, ""},
	"sim/real/examples":    {plain, ""},
	"sim/real/http":        {plain, ""},
	"sim/real/interop":     {plain, ""},
	"sim/real/keys":        {plain, ""},
	"sim/real/lab":         {plain, ""},
	"sim/real/platforms":   {plain, ""},
	"sim/real/process":     {plain, ""},
	"sim/real/recipes":     {plain, ""},
	"sim/real/render":      {plain, ""},
	"sim/real/run":         {plain, ""},
	"sim/real/sidebyside":  {plain, ""},
	"sim/real/soak":        {plain, ""},
	"sim/testutil":         {plain, "sim/real/process"},
	"sim/transcript":       {plain, "swim"},

	"sim/testutil/membertest": {plain, "broadcast eventbus sim/testutil swim"},
	"sim/testutil/openapi":    {plain, ""},
}

// sources are the files of the module without its tests, for all systems and build tags.
type sources struct {
	fset  *token.FileSet
	files map[string][]*ast.File // by folder
}

func readSources(t *testing.T, root string) sources {
	t.Helper()
	s := sources{token.NewFileSet(), make(map[string][]*ast.File)}
	must(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && (d.Name() == "testdata" || d.Name() == "bin" || d.Name()[0] == '.') {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(s.fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		folder, err := filepath.Rel(root, filepath.Dir(path))
		folder = filepath.ToSlash(folder)
		s.files[folder] = append(s.files[folder], f)
		return err
	}))
	return s
}

// foldersOf returns the packages that are at least of kind k.
func foldersOf(k kind) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(packages)), func(p string) bool { return packages[p].kind < k })
}

func TestPackagesFollowTheirRules(t *testing.T) {
	s := readSources(t, "..")
	for name, check := range map[string]func(*testing.T, sources) []string{
		"Listed": unlisted, "Imports": forbiddenImports, "WallClock": usesOfWallClock,
		"Methods": largeTypes, "Files": largeFolders, "JoinTimeouts": differentJoinTimeouts,
		"ServiceTags": spelledServiceTags,
		"Pure":        func(t *testing.T, s sources) []string { return impurities(t, s, foldersOf(pure)) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, finding := range check(t, s) {
				t.Error(finding)
			}
		})
	}
}

// unlisted reports packages without a row, and rows without a package.
func unlisted(_ *testing.T, s sources) (found []string) {
	for folder := range s.files {
		if _, ok := packages[folder]; !ok {
			found = append(found, folder+" is not listed: add it to packages in sim/packages_test.go")
		}
	}
	for folder := range packages {
		if s.files[folder] == nil {
			found = append(found, folder+" does not exist: remove it from packages")
		}
	}
	return found
}

func forbiddenImports(_ *testing.T, s sources) (found []string) {
	for from, files := range s.files {
		for _, f := range files {
			for _, spec := range f.Imports {
				if to, own := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "serf/"); own && !allowed(from, to) {
					found = append(found, s.fset.Position(spec.Pos()).String()+": "+from+" must not import "+to)
				}
			}
		}
	}
	return found
}

// allowed reports whether package from may import package to. Both are folders of this module.
func allowed(from, to string) bool {
	return slices.ContainsFunc(strings.Fields(packages[from].imports), func(entry string) bool {
		root, tree := strings.CutSuffix(entry, "/...")
		return to == root || (tree && strings.HasPrefix(to, root+"/"))
	})
}

// spelledServiceTags reports the prefixes of a service's tags in the product, outside their
// package. A reader with its own rule would take a user's tag down_reason for an outage.
func spelledServiceTags(_ *testing.T, s sources) (found []string) {
	const home = "agent/internal/servicetag"
	prefixes := []string{"port_", "down_", "drain_", "deploying_", "release_"}
	for folder, files := range s.files {
		if top, _, _ := strings.Cut(folder, "/"); top == "sim" || folder == home {
			continue
		}
		for _, f := range files {
			for n := range ast.Preorder(f) {
				if text, ok := n.(*ast.BasicLit); ok && slices.Contains(prefixes, strings.Trim(text.Value, "\"`")) {
					found = append(found, fmt.Sprintf("%s: spells out %s: use %s", s.fset.Position(text.Pos()), text.Value, home))
				}
			}
		}
	}
	return found
}

// differentJoinTimeouts compares the copies of a constant whose packages share no internal folder.
func differentJoinTimeouts(_ *testing.T, s sources) (found []string) {
	const name, home = "joinTimeouts", "agent/internal/link"
	want := constantIn(s.files[home], name)
	for _, folder := range []string{"sim", "sim/internal/checker", "swim/internal/pushpull"} {
		if got := constantIn(s.files[folder], name); got != want || got == "" {
			found = append(found, fmt.Sprintf("%s is %q in %s, but %q in %s", name, got, folder, want, home))
		}
	}
	return found
}

// constantIn returns the source of the value of a constant, or "" if there is none.
func constantIn(files []*ast.File, name string) string {
	for _, f := range files {
		for n := range ast.Preorder(f) {
			if v, ok := n.(*ast.ValueSpec); ok && v.Names[0].Name == name && len(v.Values) > 0 {
				return types.ExprString(v.Values[0])
			}
		}
	}
	return ""
}

// Beyond these limits, a reader cannot tell what may change a field, or where a rule belongs.
const (
	methodsMax = 80
	filesMax   = 25
)

// largeTypes reports types outside cmd and sim that have too many unexported methods. Exported ones
// are the API, which cannot shrink. A method that is written for several systems counts once.
func largeTypes(_ *testing.T, s sources) (found []string) {
	methods := make(map[string]map[string]bool) // by type
	for folder, files := range s.files {
		if top, _, _ := strings.Cut(folder, "/"); top == "cmd" || top == "sim" {
			continue
		}
		aliases := aliasesIn(files)
		for _, f := range files {
			for _, d := range f.Decls {
				if m, ok := d.(*ast.FuncDecl); ok && m.Recv != nil && !m.Name.IsExported() {
					receiver, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(m.Recv.List[0].Type), "*"), "[")
					name := folder + "." + cmp.Or(aliases[receiver], receiver)
					if methods[name] == nil {
						methods[name] = make(map[string]bool)
					}
					methods[name][m.Name.Name] = true
				}
			}
		}
	}
	for name, set := range methods {
		if len(set) > methodsMax {
			found = append(found, fmt.Sprintf("%s has %d unexported methods, more than %d: give some to a part with its own state", name, len(set), methodsMax))
		}
	}
	return found
}

// aliasesIn returns the type that each alias in files stands for.
func aliasesIn(files []*ast.File) map[string]string {
	aliases := make(map[string]string)
	for _, f := range files {
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Assign.IsValid() {
				aliases[spec.Name.Name] = types.ExprString(spec.Type)
			}
		}
	}
	return aliases
}

// largeFolders reports the packages of the core that have too many source files.
func largeFolders(_ *testing.T, s sources) (found []string) {
	for _, folder := range []string{"swim", "membership", "agent"} {
		if n := len(s.files[folder]); n > filesMax {
			found = append(found, fmt.Sprintf("%s has %d source files, more than %d: move a part below %[1]s/internal", folder, n, filesMax))
		}
	}
	return found
}

func TestAllowedImportsHaveNoCycle(t *testing.T) {
	done := make(map[string]bool)
	var visit func(from string, path []string)
	visit = func(from string, path []string) {
		if slices.Contains(path, from) {
			t.Fatalf("import cycle: %s", strings.Join(append(path, from), " -> "))
		}
		for to := range packages {
			if to != from && !done[to] && allowed(from, to) {
				visit(to, append(path, from))
			}
		}
		done[from] = true
	}
	for from := range packages {
		visit(from, nil)
	}
}

// Purity would mean little if a pure package could call an impure one.
func TestPurePackagesImportOnlyPureOnes(t *testing.T) {
	for _, from := range foldersOf(pure) {
		for to, rule := range packages {
			if rule.kind != pure && allowed(from, to) {
				t.Errorf("%s is pure and may import %s, which is not", from, to)
			}
		}
	}
}

func TestEachBrokenRuleOfAPackageIsFound(t *testing.T) {
	root := t.TempDir()
	files := map[string]string{
		"a/new/p.go":     `package p; const down = "down_"`,
		"transport/p.go": `package p; import "serf/swim"; var _ = now.UnixNano()`,
		"swim/p.go": `package p
import ("os"; "time"; "math/rand/v2"; "maps"; "slices"; "serf/swim/internal/peers"; "serf/swim/internal/env")
func f(m map[int]int, c chan int) {
	_ = os.Args
	_ = time.Now()
	_ = rand.IntN(3)
	go f(nil, nil)
	select { case <-c: default: }
	for range m {}
	for range m { //order-free: counts only
	}
	for range maps.Keys(m) { _ = rand.NormFloat64() }
	_ = slices.Sorted(maps.Keys(m))
}
func g(o *peers.Observations, e *env.Env) {
	o.Absence = peers.Absence{}
	e.Stats = env.Counters{}
	e.Stats.Probes++
}`,
		"a/new/methods.go": "package p\n",
	}
	for i := range methodsMax {
		files["a/new/methods.go"] += fmt.Sprintf("func (*Large[T]) m%d() {}\nfunc (Full) m%[1]d() {}\n", i)
	}
	files["a/new/more.go"] = "package p; type alias = Large; func (alias) more() {}; func (Full) m0() {}; func (Full) Exported() {}"
	for i := range filesMax {
		files[fmt.Sprintf("swim/%d.go", i)], files[fmt.Sprintf("membership/%d.go", i)] = "package p", "package p"
	}
	for path, source := range files {
		path = filepath.Join(root, path)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(source), 0o600))
	}
	s := readSources(t, root)
	found := slices.Concat(unlisted(t, s), forbiddenImports(t, s), usesOfWallClock(t, s), impurities(t, s, []string{"swim"}),
		largeTypes(t, s), largeFolders(t, s), spelledServiceTags(t, s))
	got := strings.Join(found, "\n")
	for _, want := range []string{
		"a/new is not listed", "agent does not exist", "transport must not import swim", "transport/p.go: now.UnixNano: new use",
		"p.go:2:9: imports os", "p.go:5:6: uses time.Now", "p.go:6:6: uses math/rand/v2.IntN", "p.go:7:2: starts a goroutine",
		"p.go:8:2: selects", "p.go:3:25: uses a channel type", "p.go:9:2: ranges over a map",
		"uses maps.Keys", "uses math/rand/v2.NormFloat64", "writes o.Absence", "writes e.Stats:",
		"a/new.Large has 81 unexported methods", "swim has 26 source files", `spells out "down_"`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("finding missing: want %q in\n%s", want, got)
		}
	}
	// Ranges over a map that are marked or sorted, a counter, and a type and a folder that are
	// exactly at their limits.
	for _, allowed := range []string{"p.go:10", "p.go:13", "Stats.Probes", "Full has", "membership has"} {
		if strings.Contains(got, allowed) {
			t.Errorf("%q was reported:\n%s", allowed, got)
		}
	}
}
