package render

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestTemplatesHaveLimits(t *testing.T) {
	const doubled = `{{$s := "<ab>"}}{{range 40}}{{$s = `
	for text, want := range map[string]string{
		`{{define "x"}}{{range members}}{{template "x"}}{{end}}{{end}}{{template "x"}}`:         "nests more than",
		`{{define "x"}}{{template "x" print . "a"}}{{end}}{{template "x" printf "%999999d" 0}}`: "produces more than",

		doubled + `print $s $s}}{{end}}`:                                   "produces more than",
		doubled + `printf "%s%[1]s" $s}}{{end}}`:                           "produces more than",
		doubled + `replaceAll "a" $s $s}}{{end}}`:                          "produces more than",
		`{{printf (printf "%9999s" "" | replaceAll " " "%999999[1]d") 0}}`: "produces more than",
	} {
		_, err := layoutOf(t, text)
		wantError(t, err, want)
	}
}

func TestEndlessTemplatesReachTheTimeout(t *testing.T) {
	for _, text := range []string{
		`{{range 2000000000}}{{range 2000000000}}{{end}}{{end}}`,
		`{{range 0}}{{else}}{{with 1}}{{range 2000000000}}{{continue}}{{end}}{{end}}{{end}}`,
		`{{define "x"}}{{if lt (len .) 99}}{{template "x" print . "a"}}{{template "x" print . "a"}}{{end}}{{end}}{{template "x" ""}}`,
	} {
		_, err := parseLayout(t.Context(), "template", text, nil, moment)
		wantError(t, err, "did not finish within 10ms")
	}
}

func TestTemplateCanRecurseOverALargeCluster(t *testing.T) {
	l, err := parseLayout(t.Context(), "template",
		`{{define "x"}}{{if .}}{{template "x" slice . 1}}{{else}}end{{end}}{{end}}{{template "x" printf "%5000s" ""}}`, nil, time.Hour)
	testutil.Require(t, err)
	p, err := l.fill(t.Context(), nil)
	testutil.Require(t, err)
	testutil.Want(t, "text", string(p.text), "end")
}
