package render

import (
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/cmd/internal/render/serverlist"
	"serf/sim/testutil"
)

var testChecks = checks{"http": nil, "kept": nil, "new": nil}

func layoutOf(t testing.TB, text string) (*layout, error) {
	path := filepath.Join(t.TempDir(), "template")
	testutil.WriteFile(t, path, text)
	return readLayout(t.Context(), path, testChecks, time.Hour)
}

func testLists() lists {
	servers := []serverlist.Server{
		{Name: "db 1", Addr: netip.MustParseAddrPort("10.0.0.1:80"), Tags: map[string]string{"zone": "evil;}", "weight": "-1", "empty": ""}},
		{Name: "db_1", Addr: netip.MustParseAddrPort("[fd00::2]:81"), Tags: map[string]string{"zone": "eu-1", "weight": "010"}},
	}
	return lists{
		"http": {servers: servers, isReady: true}, membersKey: {servers: servers, isReady: true},
		"kept": {servers: servers[:1], isReady: true, isKept: true}, "new": {isReady: true, isKept: true},
	}
}

func fillText(t *testing.T, text string) (*page, error) {
	t.Helper()
	l, err := layoutOf(t, text)
	testutil.Require(t, err)
	return l.fill(t.Context(), testLists())
}

func TestTemplateFields(t *testing.T) {
	for text, want := range map[string]string{
		`{{range service "http"}}{{.Node}} {{.Address}} {{.Port}} {{.HostPort}};{{end}}`: "db_1_2 10.0.0.1 80 10.0.0.1:80;db_1 fd00::2 81 [fd00::2]:81;",

		`{{range members}}{{.Tag "zone" "a"}} {{.Number "weight" 1}} {{.Tag "empty" "e"}};{{end}}`:        "a 1 e;eu-1 10 e;",
		`{{range $i, $s := service "http"}}{{if $i}},{{end}}{{$s.Port}}{{end}}`:                           "80,81",
		`{{define "x"}}{{.Port}}{{end}}{{template "x" index (service "http") 1}}`:                         "81",
		`{{range members}}{{$w := .Number "weight" 300}}{{if gt $w 256}}256{{else}}{{$w}}{{end}};{{end}}`: "256;10;",

		`{{service "kept"}}`: "[10.0.0.1:80]",
		`{{range service "kept" "optional"}}x{{else}}none{{end}}`: "none",
		`{{range service "new" "optional"}}x{{else}}none{{end}}`:  "none",
	} {
		p, err := fillText(t, text)
		testutil.Require(t, err)
		testutil.Want(t, text, string(p.text), want)
	}
}

func TestKeysAndNetworksArePrintedOnlyOnRequest(t *testing.T) {
	l, err := layoutOf(t, `{{range members}}{{.Tag "t" "-"}} {{.Network "t" "-"}} {{.Base64 "t" "-"}}{{end}}`)
	testutil.Require(t, err)
	for value, want := range map[string]string{
		"10.201.0.0/24": "- 10.201.0.0/24 -", "fd00::1": "- fd00::1 -", "OPd3/+wgE8s=": "- - OPd3/+wgE8s=",
		"fe80::1%a b": "- - -", "OPd3\n/+wgE8s=": "- - -", "10.0.0.0/8, 0.0.0.0/0": "- - -",
	} {
		host := serverlist.Server{Name: "a", Addr: netip.MustParseAddrPort("10.0.0.1:7946"), Tags: map[string]string{"t": value}}
		p, err := l.fill(t.Context(), lists{membersKey: {servers: []serverlist.Server{host}, isReady: true}})
		testutil.Require(t, err)
		testutil.Want(t, value, string(p.text), want)
	}
}

func TestWeightZeroOmitsAServerWhileAnotherWorks(t *testing.T) {
	input := testLists()
	input["http"].servers[0].Tags["weight"], input["http"].servers[0].Tags["port"] = "0", "0"
	input["kept"] = list{servers: input["http"].servers[:1], isReady: true}
	for text, want := range map[string]string{
		`{{range service "http"}}{{.Number "weight" 1}};{{end}}`: "10;",
		`{{range service "kept"}}{{.Number "weight" 1}};{{end}}`: "1;",
		`{{range service "http"}}{{.Number "weight" 0}};{{end}}`: "0;10;",
		`{{range service "http"}}{{.Number "port" 80}};{{end}}`:  "80;80;",
		`{{range members}}{{.Number "weight" 1}};{{end}}`:        "1;10;",
	} {
		l, err := layoutOf(t, text)
		testutil.Require(t, err)
		p, err := l.fill(t.Context(), input)
		testutil.Require(t, err)
		testutil.Want(t, text, string(p.text), want)
	}
}

func TestServiceThatNeverHadAServerBlocksTheFile(t *testing.T) {
	_, err := fillText(t, `{{service "http"}}{{service "new"}}`)
	wantError(t, err, `the service "new" has no servers yet`)
}

func TestIndexIntoAnEmptyListGetsAdvice(t *testing.T) {
	input := testLists()
	input.markInFile([]string{"http"})
	fill := func(text string) (*page, error) {
		l, err := layoutOf(t, `{{len (service "http")}}`+text)
		testutil.Require(t, err)
		return l.fill(t.Context(), input)
	}
	for _, call := range []string{`service "new"`, `service "new" "optional"`} {
		_, err := fill(`{{(index (` + call + `) 0).HostPort}}`)
		wantError(t, err, `the list of "new" is empty; put {{with `+call+`}} and {{end}} around`)
		p, err := fill(`{{with ` + call + `}}{{(index (` + call + `) 0).HostPort}}{{end}}`)
		testutil.Require(t, err)
		testutil.Want(t, "the text after the advice", string(p.text), "2")
	}
}

func TestEmptyOptionalListGivesAValidUpstream(t *testing.T) {
	for _, name := range []string{"new", "kept"} {
		p, err := fillText(t, `upstream c { {{range service "`+name+`" "optional"}}server {{.HostPort}};{{end}}}`)
		testutil.Require(t, err)
		testutil.Want(t, name, string(p.text), "upstream c {\n  server 224.0.0.0:1; }")
	}
}

func TestTemplateIsReadInEachFormOfText(t *testing.T) {
	for form, text := range testutil.TextForms("# é\n{{len members}}\n") {
		p, err := fillText(t, text)
		testutil.Require(t, err)
		testutil.Want(t, form, strings.Join(strings.Fields(string(p.text)), " "), "# é 2")
	}
}

func TestMistakesInTemplatesAreFoundAtTheStart(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                               "is empty",
		"\n{{range members}}":               "template:2: unexpected EOF",
		"{{-\u00a0members}}":                "no-break spaces",
		`{{key "x"}}`:                       `function "key" not defined`,
		`{{.Node}}`:                         "can't evaluate field Node",
		`{{range members}}{{.Port}}{{end}}`: "can't evaluate field Port",
		`{{range members}}{{.Tag "zone"}}{{end}}`:    "wrong number of args",
		`{{service "http" "any"}}`:                   `want "optional"`,
		`{{"db" | service}}`:                         `"db" has no -check`,
		`{{if false}}{{service "db"}}{{end}}`:        `"db" has no -check`,
		`{{range members}}{{else}}{{.Name}}{{end}}`:  "unknown field .Name",
		`{{with $m := 0}}{{$m.Tags}}{{end}}`:         "unknown field .Tags",
		`{{define "x"}}{{(index . 0).IP}}{{end}}x`:   "unknown field .IP",
		`{{range 99}}{{printf "%999999d" 0}}{{end}}`: "produces more than",
		`{{define "x"}}{{members}}{{end}}`:           "produces no output",
	} {
		_, err := layoutOf(t, text)
		wantError(t, err, want)
	}
}

func TestPrintfRevealsNoRawText(t *testing.T) {
	p, err := fillText(t, `{{printf "%#v %+[1]v %[1]d %#v" members (service "http")}}`)
	testutil.Require(t, err)
	if regexp.MustCompile("evil|db 1").Match(p.text) {
		t.Errorf("got %s", p.text)
	}
}

const allFields = `{{range service "http" "optional"}}{{.Node}} {{.HostPort}} {{.Tag "t" "x"}} {{.Number "t" 1}}` + "\n{{end}}"

var safeLines = regexp.MustCompile(`^([\w.-]+ [][0-9a-f.:]+ [\w.-]+ [1-9]\d*\n)*$`)

func TestMembersCannotChangeTheStructure(t *testing.T) {
	l, err := layoutOf(t, allFields)
	testutil.Require(t, err)
	texts := rapid.OneOf(rapid.String(), rapid.StringMatching(`[a_ 2\n;]{0,3}`), rapid.Just("\xff"))
	rapid.Check(t, func(t *rapid.T) {
		input := list{isReady: true}
		for _, name := range rapid.SliceOf(texts).Draw(t, "names") {
			tags := map[string]string{"t": texts.Draw(t, "tag")}
			input.servers = append(input.servers, serverlist.Server{Name: name, Addr: netip.MustParseAddrPort("[::1]:80"), Tags: tags})
		}
		input.isKept = len(input.servers) == 0
		p, err := l.fill(t.Context(), lists{"http": input})
		if err != nil {
			t.Fatal(err)
		}
		names := map[string]bool{}
		for _, s := range p.used["http"] {
			names[s.Node] = true
		}
		if !safeLines.Match(p.text) || len(names) != len(input.servers) {
			t.Fatalf("got %q", p.text)
		}
	})
}
