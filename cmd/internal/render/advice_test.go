package render

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestFunctionsOfConsulTemplate(t *testing.T) {
	t.Setenv("RENDER_DOMAIN", "example.com")
	for text, want := range map[string]string{
		`{{range services}}{{.Name}}:{{range service .Name}} {{.Name}}@{{.Port}}{{end}};{{end}}`: "http: http@80 http@81;kept: kept@80;",

		`{{range service "http|passing"}}{{.Port}};{{end}}`:                  "80;81;",
		`{{range service "http" "passing"}}{{.Port}};{{end}}`:                "80;81;",
		`{{range service "kept|passing" "optional"}}x{{else}}none{{end}}`:    "none",
		`{{env "RENDER_DOMAIN"}}[{{or (env "RENDER_UNSET") ""}}]`:            "example.com[]",
		`{{range members}}{{.Node | replaceAll "_" "-"}};{{end}}`:            "db-1-2;db-1;",
		`{{replaceAll "." "_" "a.b.c"}} {{or (env "RENDER_UNSET") "other"}}`: "a_b_c other",
	} {
		p, err := fillText(t, text)
		testutil.Require(t, err)
		testutil.Want(t, text, string(p.text), want)
	}
}

func TestOnlyAVariableThatIsNeededMustBeSet(t *testing.T) {
	t.Setenv("RENDER_EMPTY", "")
	for text, isNeeded := range map[string]bool{
		`{{env "RENDER_UNSET"}}`:                                               true,
		`{{or "" (env "RENDER_UNSET")}}`:                                       true,
		`{{$x := env "RENDER_UNSET"}}{{$x}}`:                                   true,
		`{{"RENDER_UNSET" | env}}`:                                             true,
		`{{with "RENDER_UNSET" | env}}{{.}}{{end}}`:                            false,
		`{{with printf ":%s@db" (env "RENDER_UNSET")}}{{.}}{{end}}`:            true,
		`{{$x := env "RENDER_UNSET" | printf ":%s@db"}}{{if $x}}{{$x}}{{end}}`: true,
		`{{printf ":%s@db" (or (env "RENDER_UNSET") "")}}`:                     false,
		`{{env "RENDER_EMPTY"}}`:                                               false,
		`{{if eq (env "RENDER_UNSET") "prod"}}x{{end}}`:                        false,
		`{{$x := env "RENDER_UNSET"}}{{if $x}}{{$x}}{{end}}`:                   false,
		`{{if env "RENDER_EMPTY"}}{{env "RENDER_UNSET"}}{{end}}`:               false,
		`{{or (env (print "RENDER_" "UNSET")) "1"}}`:                           false,
	} {
		_, err := layoutOf(t, `{{members}}`+text)
		testutil.Want(t, text, err != nil, isNeeded)
	}
}

func TestUnsetVariableGetsOneWarning(t *testing.T) {
	t.Setenv("RENDER_EMPTY", "")
	for call, want := range map[string]int{
		`{{print "RENDER_" "UNSET" | env}}`:       1,
		`{{env "RENDER_EMPTY"}}`:                  0,
		`{{or (env "RENDER_UNSET") ""}}`:          0,
		`{{with env "RENDER_UNSET"}}{{.}}{{end}}`: 0,
	} {
		s := newSite(t)
		testutil.WriteFile(t, s.options.Template, nodes+call)
		s.start()
		s.awaitFile("out", "a b c ")
		s.a.isDrained.Store(true)
		s.awaitFile("out", "b c ")
		s.wantLog("[WARN] render: the environment variable", want)
	}
}

func TestServicesWaitsForAFirstServer(t *testing.T) {
	l, err := layoutOf(t, `{{services}}`)
	testutil.Require(t, err)
	_, err = l.fill(t.Context(), lists{"new": {isReady: true, isKept: true}})
	wantError(t, err, "has no servers yet")
	_, err = parseLayout(t.Context(), "template", `{{services}}`, nil, time.Hour)
	wantError(t, err, "want at least one -check")
}

func TestIDsDependOnlyOnTheNames(t *testing.T) {
	testutil.Want(t, "host name", serverID("my.api", "web-1.example.com"), "my_api-web-1_example_com")
	testutil.Want(t, "other name", serverID("http", "db 1"), "http-db_1__4e0107b2d7853ed9")
}

func TestIDsAreUniqueWordsWithoutDots(t *testing.T) {
	names, word := rapid.OneOf(rapid.String(), rapid.StringMatching(`[a._ ]{0,3}`)), regexp.MustCompile(`^[\w-]+$`)
	rapid.Check(t, func(t *rapid.T) {
		seen := map[string]bool{}
		for _, name := range rapid.SliceOfDistinct(names, rapid.ID).Draw(t, "names") {
			id := serverID("http", name)
			if seen[id] || !word.MatchString(id) {
				t.Fatalf("%q has the ID %q", name, id)
			}
			seen[id] = true
		}
	})
}

func TestErrorsSayWhatToWriteInstead(t *testing.T) {
	for text, want := range map[string]string{
		`{{service "http|any"}}`:             `as in service "http"`,
		`{{service "http|passing,warning"}}`: `as in service "http"`,
		`{{"http|any" | service}}`:           `as in service "http"`,
		`{{service "http@dc1"}}`:             `want service "http"; to select servers by tag, add -tag=`,
		`{{service "http~_agent|passing"}}`:  `want service "http"`,
		`{{service "v2.http"}}`:              `write service "http", and add -tag=KEY=v2`,
		`{{nodes}}`:                          "instead of nodes: use members",
		`{{key "x"}}`:                        `use .Tag "KEY" "DEFAULT" or .Number`,
		`{{gets "/x/*"}}`:                    `use value "NAME"`,
		`{{nomadService "http"}}`:            `use service "NAME"`,
		`{{toJSON 1}}`:                       "want service, services, members, value, env, replaceAll or",

		`{{range service "http"}}{{.ServiceMeta.x}}{{end}}`:                         "use .Tag",
		`{{range service "http"}}{{if .Tags | contains "a"}}x{{end}}{{end}}`:        "instead of .Tags: tags are key-value pairs",
		`{{range service "http"}}{{range .Tags}}{{regexMatch "a" .}}{{end}}{{end}}`: "instead of .Tags: tags are key-value pairs",
		`{{range members}}{{.Name}}{{end}}`:                                         "for a member, use .Node",
	} {
		_, err := layoutOf(t, text)
		wantError(t, err, want)
	}
	testutil.Want(t, "advice while waiting", strings.HasSuffix(noServer("v2.api"), "-tag=KEY=v2"), true)
}

func TestRiskyTemplatesGetAWarning(t *testing.T) {
	for text, want := range map[string]string{
		`{{range service "http"}}{{.}}{{else}}x{{end}}`:                         `does not run when "http" loses its last server`,
		`{{$s := service "http"}}{{with $s}}y{{else}}x{{end}}`:                  `write service "http" "optional"`,
		`{{range services}}{{range service .Name}}{{.}}{{else}}x{{end}}{{end}}`: `write service .Name "optional"`,

		`{{range services}}{{range service .Name "optional"}}{{.}}{{else}}x{{end}}{{end}}`: "",

		`[[range service "http"]][[.]][[end]]`:                 "named in -check; actions must be between {{ and }}",
		`{{members}}`:                                          `does not use the service "http"`,
		`{{slice (service "http") 0 3}}`:                       "fails when there are only a few servers",
		"{{range service \"http\"}}\u00a0server {{.}};{{end}}": "no-break spaces",

		`{{range service "http" "optional"}}{{.}}{{else}}x{{end}}`:        "",
		`{{range service "http"}}{{.}}{{else}}server 224.0.0.0:1;{{end}}`: "",
		`{{if gt (len (service "http")) 3}}y{{else}}x{{end}}`:             "",
		`{{range services}}{{service .Name}}{{end}}`:                      "",
		"# a\u00a0comment\n{{service \"http\"}}":                          "",
		`{{range service "http"}}{{.Address}}:{{.Port}}{{end}}`:           "",
	} {
		l, err := parseLayout(t.Context(), "template", text, checks{"http": nil}, time.Hour)
		testutil.Require(t, err)
		if got := strings.Join(l.warnings, "\n"); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got the warnings %q, want %q", text, got, want)
		}
	}
}

func TestIPv6WithoutBracketsGetsAWarning(t *testing.T) {
	for fields, want := range map[string]bool{"{{.Address}}:{{.Port}}": true, "[{{.Address}}]:{{.Port}}": false, "{{.HostPort}}": false} {
		r := renderer{log: newReporter(printLines(io.Discard), 0)}
		r.accept(fillText(t, `{{range service "http"}}`+fields+`;{{end}}`))
		testutil.Want(t, fields, strings.Contains(r.log.summary(), "write .HostPort"), want)
	}
}
