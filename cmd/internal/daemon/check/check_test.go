package check

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/agent/shared/procgroup"
)

func mustParse(t *testing.T, texts ...string) []Check {
	t.Helper()
	checks, err := Parse(texts)
	if err != nil {
		t.Fatal(err)
	}
	return checks
}

func TestAllFormsAreParsed(t *testing.T) {
	got := mustParse(t, "db=tcp", "http=/healthz?a=b,c", "my.job-1=exec:test -e a=b", "db=tcp",
		"a=https://example.com", "b=http://[::1]:81/a%20b?c#d", "C=http://example.com")
	want := []Check{{name: "db"}, {name: "http", path: "/healthz?a=b,c"}, {name: "my.job-1", command: "test -e a=b"},
		{name: "a", host: "example.com", urlPort: 443, tls: true, path: "/"}, {name: "b", host: "[::1]:81", urlPort: 81, path: "/a%20b?c"},
		{name: "C", host: "example.com", urlPort: 80, path: "/"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestInvalidChecksAreRejected(t *testing.T) {
	for want, texts := range map[string][]string{
		"want NAME=tcp, NAME=/PATH, ":   {"http=healthz", "", "http", "http=", "http=exec: ", "http=ftp://a/", "http=tcp:80"},
		"want a URL such as":            {"http=http://", "http=https:///a", "http=http://a/b c", "http=http://%C3%A4/", "http=http://a:b/"},
		"want a URL without":            {"http=http://a:b@c/"},
		"want a port":                   {"http=http://a:0/", "http=http://a:65536/"},
		"want a name of":                {"=tcp", "a b=tcp", "ä=tcp", strings.Repeat("a", 63) + "=tcp"},
		"want a URL-encoded ASCII path": {"http=/bin/test -e x", "http=/a\r\nHost: b", "http=/ä"},
		"the service \"db\"":            {"db=/"},
	} {
		for _, text := range texts {
			_, err := Parse([]string{"db=tcp", text})
			shown := strings.Replace(text, "a:b@", "***@", 1)
			if err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("invalid check %q: %s", shown, want)) {
				t.Errorf("%q: got %v, want %s", text, err, want)
			}
		}
	}
}

func TestChecksThatCannotPassCauseWarnings(t *testing.T) {
	tags := map[string]string{"port_a": "80", "port_b": "eighty"}
	for text, want := range map[string]string{
		"a=tcp":                   "",
		"http=tcp":                `check "http" is paused until the tag port_http is set`,
		"b=tcp":                   `is a port from 1 to 65535, not "eighty"`,
		"a=exec:/no/such/program": `check "a" cannot run: exec: "/no/such/program"`,
		"a=exec:go env | grep a":  "run without a shell",
		`a=exec:"go" env "a | b"`: "",
	} {
		got := ""
		if err := errors.Join(mustParse(t, text)[0].Warnings(tags)...); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("http=/healthz")
	f.Add("a=exec:true")
	f.Add("a=https://b:1/c")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parse(text)
		if err == nil && (strings.ContainsAny(c.name+c.host+c.path, " \r\n") || (c.command != "" && len(procgroup.Words(c.command)) == 0)) {
			t.Errorf("%q is accepted as %+v", text, c)
		}
	})
}

func TestRejectedPasswordIsNotInTheError(t *testing.T) {
	for _, text := range []string{"http=https://me:secret@shop/", "http=http://me:secret/#@shop/"} {
		if _, err := Parse([]string{text}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
