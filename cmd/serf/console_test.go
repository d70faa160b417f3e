package main

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// writeFile creates a file for one test and returns its path.
func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestReasonIsTheLastLineOfAFailedStart looks at standard output alone, and then at both outputs in
// one file.
func TestReasonIsTheLastLineOfAFailedStart(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, tt := range map[string]struct {
		args []string
		want string
	}{
		"RPC port taken":   {[]string{"-rpc-addr=" + taken.Addr().String()}, "==> Error starting RPC listener: listen tcp .*: bind: address already in use"},
		"port taken":       {[]string{"-bind=" + taken.Addr().String()}, "bind: address already in use"},
		"join fails":       {[]string{"-join=127.0.0.1:1"}, "\t* failed to join 127.0.0.1:1: dial tcp 127.0.0.1:1: connect: connection refused"},
		"no retries left":  {[]string{"-retry-join=127.0.0.1:1", "-retry-max=1", "-retry-interval=1s"}, "\t* failed to join 127.0.0.1:1: dial tcp 127.0.0.1:1: connect: connection refused"},
		"bad JSON":         {[]string{"-config-file=" + writeFile(t, "a.json", "{\n,}")}, "invalid character ',' looking for beginning of object key string"},
		"unknown key":      {[]string{"-config-file=" + writeFile(t, "a.json", `{"retry_joins": []}`)}, "'agent.Config' has invalid keys: retry_joins"},
		"missing file":     {[]string{"-config-file=/nowhere.json"}, "==> Error reading '/nowhere.json': open /nowhere.json: no such file or directory"},
		"no unit":          {[]string{"-retry-interval=5"}, `==> Error: time: missing unit in duration "5"`},
		"handler":          {[]string{"-event-handler=memberjoin=x"}, "==> Invalid event script: Event 'memberjoin' invoking 'x'"},
		"key":              {[]string{"-encrypt=!"}, "==> Invalid encryption key: illegal base64 data at input byte 0"},
		"keyring":          {[]string{"-keyring-file=/nowhere.json"}, "==> Failed to setup the Serf agent: stat /nowhere.json: no such file or directory"},
		"snapshot":         {[]string{"-snapshot=/nowhere/s"}, "failed to open snapshot: open /nowhere/s: no such file or directory"},
		"protocol":         {[]string{"-protocol=9"}, "Protocol version '9' too high. Must be in range: [2, 5]"},
		"discovery":        {[]string{"-discover=a..b"}, "==> Error starting mDNS listener: "},
		"log format":       {[]string{"-log-format=xml"}, "==> Invalid log format: xml. Valid log formats are: [text json]"},
		"certificate":      {[]string{"-rpc-tls-cert=none.crt"}, "==> Error starting RPC listener: certificate and key must be configured together"},
		"syslog":           {[]string{"-syslog"}, "==> Syslog setup failed: Unix syslog delivery error"},
		"join fails, JSON": {[]string{"-join=127.0.0.1:1", "-log-format=json"}, `"message":"1 error occurred:\n\t* failed to join 127.0.0.1:1`},
	} {
		var stdout, both bytes.Buffer
		for _, p := range []*program{{stdout: &stdout, stderr: new(bytes.Buffer)}, {stdout: &both, stderr: &both}} {
			p.shortWaits = testTimeout
			p.getenv, p.syslogPaths, p.signals = func(string) string { return "" }, []string{"/nowhere"}, make(chan os.Signal)
			args := append([]string{"agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"}, tt.args...)
			if status := p.run(t.Context(), args); status != 1 {
				t.Errorf("%s: status %d, want 1", name, status)
			}
		}
		before, after, _ := strings.Cut(tt.want, ".*")
		for _, out := range []string{stdout.String(), both.String()} {
			lines := strings.Split(strings.TrimSuffix(out, "\n"), "\n")
			if last := lines[len(lines)-1]; !strings.Contains(last, before) || !strings.Contains(last, after) {
				t.Errorf("%s: the last line is %q, want %q", name, last, tt.want)
			}
		}
		if strings.Contains(stdout.String(), "hint: ") {
			t.Errorf("%s: a hint on standard output:\n%s", name, &stdout)
		}
	}
}

// TestEveryLineIsAnObjectWithJSON reloads good and bad files and stops the agent in two ways.
func TestEveryLineIsAnObjectWithJSON(t *testing.T) {
	t.Parallel()
	for _, end := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		path := writeFile(t, "c.json", `{"log_format": "json", "retry_interval": "1ms"}`)
		a := startAgent(program{}, "n1", "-config-file="+path)
		defer a.stop()
		for _, step := range []struct{ config, level, want string }{
			{`{"log_format": "json", "profile": "wan", "tags": {"a": "1"}}`, "WARN", "these changes need a restart: .*profile"},
			{`{`, "ERR", "unexpected EOF"},
		} {
			a.awaitOutput(t, `"message":"Log data will now stream in as it occurs:"`)
			if err := os.WriteFile(path, []byte(step.config), 0o600); err != nil {
				t.Fatal(err)
			}
			a.signals <- syscall.SIGHUP
			a.awaitOutput(t, `"level":"`+step.level+`","component":"agent","message":".*`+step.want)
		}
		a.signals <- end
		if _, err := a.exitStatus(); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(strings.TrimSuffix(a.out.String(), "\n"), "\n") {
			var object struct{ Time, Message string }
			if err := json.Unmarshal([]byte(line), &object); err != nil || object.Time == "" || object.Message == "" {
				t.Errorf("%v: %q: %v", end, line, err)
			}
		}
	}
}

func TestAgentWarningsReachLog(t *testing.T) {
	t.Parallel()
	path := writeFile(t, "c.json", `{"reconnect_interval": "1ms"}`)
	a := startAgent(program{}, "n1", "-config-file="+path)
	defer a.stop()
	m := a.awaitOutput(t, banner)
	if err := os.WriteFile(path, []byte(`{"reconnect_interval": "1ms", "profile": "wan"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, "^==> Warning: these changes need a restart: profile$")
	client, err := rpc.Dial(t.Context(), rpc.Options{Addr: m[2], Timeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	monitor, err := client.Monitor(t.Context(), "warn")
	if err != nil {
		t.Fatal(err)
	}
	ctx := testutil.HangContext(t)
	tooLow := "[WARN] agent: 'ReconnectInterval' is too low. Setting to 1s"
	for _, want := range []string{tooLow, tooLow, "[WARN] agent: these changes need a restart: profile"} {
		line, _, err := monitor.Next(ctx)
		for err == nil && strings.Contains(line, stallWarning) {
			line, _, err = monitor.Next(ctx)
		}
		if err != nil || !strings.HasSuffix(line, want) {
			t.Errorf("got %q, %v, want %q", line, err, want)
		}
	}
	if text := a.out.String(); strings.Contains(text, "[WARN] agent: changed") {
		t.Errorf("the output has the warning twice:\n%s", text)
	}
}

// brokenPipe is an output without a reader.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestAgentIgnoresWriteErrors(t *testing.T) {
	t.Parallel()
	signals := make(chan os.Signal, 1)
	signals <- os.Interrupt
	p := &program{stdout: brokenPipe{}, stderr: new(bytes.Buffer), signals: signals, shortWaits: testTimeout, getenv: func(string) string { return "" }}
	args := []string{"agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", "-leave-timeout=" + testTimeout.String()}
	if status := p.run(t.Context(), args); status != 0 {
		t.Errorf("status %d after a graceful leave, want 0; standard error: %s", status, p.stderr)
	}
}
