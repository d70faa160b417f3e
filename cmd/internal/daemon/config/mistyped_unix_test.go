//go:build unix

package config

import (
	"os"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// wantWarning checks that c has one warning, which contains want and not the secret "hunter2". If
// want is empty, c must have no warning.
func wantWarning(t *testing.T, input string, c Config, want string) {
	t.Helper()
	got := textsOf(slices.Concat(c.HandlerWarnings(), c.ServiceWarnings()))
	if want == "" {
		testutil.WantList(t, input, got)
	} else if len(got) != 1 || !strings.Contains(got[0], want) || strings.Contains(got[0], "hunter2") {
		t.Errorf("%q: got %q, want one warning with %q", input, got, want)
	}
}

func TestMistypedHandlersCauseWarnings(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, name := range []string{"release", "a", "a b"} {
		testutil.Require(t, os.WriteFile(name, []byte("#!/bin/sh\n"), 0o755))
	}
	for want, texts := range map[string][]string{
		"with a space":           {"user: purge=true", "user:purge = true", "user,query:purge =true"},
		"another filter":         {"user:a query:a=true", "user:a;member-join=true", "user:a|user:b=true"},
		"ends with *":            {"user:*=true", "query:deploy-.*=true"},
		"unexpanded variable":    {"user:{{ name }}=true"},
		"a quotation mark":       {`user:"purge"=true`},
		"begins with =":          {"user:purge==login hunter2"},
		"as a program":           {"member-join", "user:a login hunter2", "member-*=true", "query.up=uptime", "query up=uptime", "'run:a=true'"},
		"does not run a program": {"user=purge=true", "MEMBER_JOIN=/bin/sh", "release_http=timeout -k 2 600 true", "TOKEN=hunter2"},
		"another handler":        {"user:a=true,user:b=true"},
		"invisible":              {"user:a=/bin/sh\r", "user:a=echo\u00A0hunter2"},
		"the program name":       {`user:a="echo hunter2"`},
		"syntax error":           {`user:a=echo "hunter2`, "user:a=touch ran; echo $(cat", "user:a=true &&", "user:a=cat <", "user:a=echo >>"},
		"handler 'user:a'":       {`user:a=[ -e "hunter2 ]`, `user:a=$HOME/login 'hunter2`, "user:a=\u00A0true"},
		"needs a duration":       {"user:a=timeout true", "user:a=sudo timeout -k 2 flock lock true", "user:a=timeout 10min true", "user:a=timeout –k 2 5 true"},
		"both a lock file":       {"user:a=timeout 600 flock -o /bin/sh"},
		"only the next word":     {"user:a=sh -c login hunter2"},
		"": {
			"user:=true", "user:cache purge= true", "user:app:user:new=true", "user:a=release now", "user:a=A=b true",
			"user:a=user=bob; echo $user", "user:a=A=$(touch ran)", "user:a=run () { true; }; run", `user:a="./a b"`,
			"user:a=echo a,user:b=c", "user:a=true # it's fine", "user:a=timeout 1.5m flock lock $SCRIPT",
			"user:a=flock lock -c true", "user:a=flock 9 9>lock", "user:a=timeout --signal KILL 5 true",
			"user:a=sh -c -e true", "user:a=sh -c true\ntrue", `user:a=bash -c "$(cat)"`, "user:a=run-parts --arg=a .",
			"user:a=cat >> ran",
		},
	} {
		for _, text := range texts {
			c := Config{EventHandlers: []string{text}}
			_, _, err := c.Handlers()
			testutil.Require(t, err)
			wantWarning(t, text, c, want)
		}
	}
	if _, err := os.Stat("ran"); err == nil {
		t.Error("a script was run")
	}
}

func TestMistypedChecksCauseWarnings(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	testutil.Require(t, os.WriteFile("windows.sh", []byte("#!/bin/sh\r\n"), 0o755))
	testutil.Require(t, os.WriteFile("bare.sh", []byte("true\n"), 0o755))
	for want, texts := range map[string][]string{
		"another check":                   {"/hunter2,api=/status", "http://localhost/healthz;db=tcp"},
		"unexpanded variable":             {"/${HEALTH}"},
		"or a comma":                      {`/healthz"`, "/healthz,"},
		"a host or a port":                {"/:8080/healthz", "//localhost/healthz"},
		"does not specify an interpreter": {"exec:./bare.sh"},
		"does not exist":                  {"exec:sh /no/such/script"},
		"prefix it with exec:":            {"/usr/bin/env", dir + "/bare.sh"},
		"Windows line endings":            {"exec:./windows.sh hunter2"},
		"only the next word":              {"exec:sh -c login hunter2"},
		"": {
			"tcp", "/", "//healthz", "/health;jsessionid=1", "/health?a=1,b=/c,", "/$metadata", "/usr/status", "/cgi-bin/health.sh",
			`exec:sh -c "test -e $0" file`, "exec:sh -c true", "exec:sh bare.sh",
		},
	} {
		for _, text := range texts {
			wantWarning(t, text, Config{Checks: []string{"http=" + text}, Tags: testutil.Tags("port_http=80")}, want)
		}
	}
}

func TestMistypedServiceTagsCauseWarnings(t *testing.T) {
	for want, texts := range map[string][]string{
		"the port number": {"port_api=80/tcp", "port_api=:80", "port_api=0.0.0.0:80"},
		"another tag":     {"role=hunter2,port_api=80", "role=web port_api=80", "port_api=80;role=web"},
		"use drain_http":  {"drain-http=disk", "Drain_http=disk"},
		"":                {"port_api=80", "port_range=1-9", "port_map=http=80,https=443", "port_api=", "mount=rw,size=1", "dn=cn=a,dc=b", "drain_http=disk", "drain=no"},
	} {
		for _, text := range texts {
			key, value, _ := strings.Cut(text, "=")
			wantWarning(t, text, Config{Checks: []string{"http=tcp"}, Tags: map[string]string{"port_http": "80", key: value}}, want)
		}
	}
}

func TestMistypedTagsWithoutACheckCauseWarnings(t *testing.T) {
	for text, want := range map[string]int{
		"port_http=80a": 1, "port_http=80,443": 1, "port_https=443443": 1, "role==web": 1,
		"port_http=80": 0, "port_http=none": 0, "port_speed=10g": 0, "sign==": 0, "title===a==": 0, "id=YQ==": 0,
	} {
		key, value, _ := strings.Cut(text, "=")
		c := Config{Tags: map[string]string{key: value}}
		testutil.Want(t, text, len(c.tagMistakes())+len(c.ServiceWarnings()), want)
	}
}
