package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

// validateOutput returns the output and the exit status of "serf agent -validate".
func validateOutput(t *testing.T, args ...string) (string, int) {
	out := newTranscript()
	p := program{stdin: strings.NewReader(""), stdout: out, stderr: out, shortWaits: testTimeout, getenv: func(string) string { return "" }}
	status := p.run(t.Context(), append([]string{"agent", "-validate", "-node=n1", "-bind=127.0.0.1:0"}, args...))
	return out.String(), status
}

// Editors and shells of other systems write UTF-16, byte order marks and other line breaks.
func TestTextFilesOfTheAgentCanHaveAnyForm(t *testing.T) {
	cert, key, err := newCertificate("serf.example")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "file")
	certPath := filepath.Join(t.TempDir(), "cert")
	testutil.WriteFile(t, certPath, string(cert))
	testutil.WriteFile(t, path, "\uFEFF# K\xf6ln\r\n"+string(key))
	if out, status := validateOutput(t, "-rpc-tls-cert="+certPath, "-rpc-tls-key="+path); status != 0 {
		t.Errorf("PEM file with a comment in Latin-1: exit status %d\n%s", status, out)
	}
	for _, tt := range []struct{ flag, content string }{
		{"-config-file", `{"tags": {"city": "Köln"}}`},
		{"-encrypt-file", firstKey + "\n"},
		{"-keyring-file", `["` + firstKey + `"]`},
		{"-tags-file", `{"city": "Köln"}`},
		{"-rpc-auth-file", "Köln\n"},
		{"-auth-tokens-file", "# Köln\nread ci Zr0mF3n9cX5pQk7vB2sLhT8y\n"},
		{"-rpc-tls-cert=" + certPath + " -rpc-tls-key", string(key)},
	} {
		args := strings.Fields(tt.flag + "=" + path)
		for form, content := range testutil.TextForms(tt.content) {
			testutil.WriteFile(t, path, content)
			if out, status := validateOutput(t, args...); status != 0 {
				t.Errorf("%s in %s: exit status %d\n%s", tt.flag, form, status, out)
			}
		}
		latin1 := strings.ReplaceAll(tt.content, "ö", "\xf6")
		if latin1 == tt.content {
			continue // ASCII only
		}
		testutil.WriteFile(t, path, latin1)
		out, status := validateOutput(t, args...)
		if status == 0 || !strings.Contains(out, "the byte 0xf6, which is not valid in UTF-8; save the file as UTF-8") {
			t.Errorf("%s in Latin-1: exit status %d\n%s", tt.flag, status, out)
		}
		testutil.CheckFile(t, path, latin1)
	}
}

func TestValidateFindsWhatPreventsStart(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"empty": " ", "noKeys": "[]", "badKeys": `["AAAA"]`, "ring": `["` + firstKey + `"]`,
		"badTags": `{"a": 1}`, "longTags": `{"a": "` + strings.Repeat("x", 600) + `"}`,
		"badTokens": "boss ci Zr0mF3n9cX5pQk7vB2sLhT8y", "typo.json": `{"bnd": "127.0.0.1"}`,
		"array.json": `{"retry_join": "127.0.0.1"}`, "uid.json": `{"rpc_socket_uids": ["bob"]}`,
		"handler.json": `{"event_handlers": ["member-jion=true"]}`,
	} {
		testutil.WriteFile(t, name, content)
	}
	for _, line := range []string{
		"-log-level=loud", "-log-format=xml", "-profile=moon", "-protocol=9", "-encrypt=abc",
		"-encrypt-file=empty", "-encrypt-cipher=rot13", "-keyring-file=none",
		"-keyring-file=noKeys", "-keyring-file=badKeys", "-keyring-file=ring -encrypt=" + secondKey,
		"-tags-file=badTags", "-tags-file=longTags", "-tags-file=none -tag=a=b", "-tag=a",
		"-tag=a=" + strings.Repeat("x", 600), "-auth-tokens-file=badTokens",
		"-auth-tokens-file=none", "-snapshot=.", "-snapshot=none/snapshot", "-iface=none0",
		"-rpc-auth-optional", "-rpc-socket-mode=999", "-rpc-tls-cert=empty -rpc-tls-key=empty",
		"-http-addr=unix:///none/http.sock", "-dns-addr=127.0.0.1:99999",
		"-discover=a -mdns-disable-ipv4 -mdns-disable-ipv6", "-advertise=127.0.0.1:none",
		"-packet-size-limit=10", "-user-event-size-limit=99999",
		"-restart-grace=-1s", "-handler-concurrency=99", "-node=" + strings.Repeat("x", 300),
		"-config-dir=none", "-config-file=typo.json", "-config-file=array.json",
		"-config-file=uid.json", "-config-file=handler.json",
	} {
		args := strings.Fields(line)
		out, status := validateOutput(t, args...)
		a := startAgent(program{}, "n1", args...)
		a.checkExit(t, 1)
		a.stop()
		reason, _, _ := strings.Cut(lastReason(out), "\n")
		if status != 1 || reason == "" || !strings.Contains(a.out.String(), reason) {
			t.Errorf("%.60s: exit status %d, printed\n%s\nbut the start failed with\n%s", line, status, out, a.out)
		}
	}
}

func TestAgentStartsWithImpossibleValuesLikeHashiCorpSerf(t *testing.T) {
	path := filepath.Join(t.TempDir(), "serf.json")
	testutil.WriteFile(t, path, `{"reconnect_timeout": "-1s", "tombstone_timeout": "-1s", "query_size_limit": -1,
		"query_response_size_limit": -1, "user_event_size_limit": -1, "statsd_addr": "127.0.0.1",
		"statsite_addr": "127.0.0.1:0", "snapshot_path": `+strconv.Quote(os.DevNull)+`}`)
	out, status := validateOutput(t, "-config-file="+path)
	if status != 0 || strings.Count(out, "Warning: ignoring the value") != 8 {
		t.Errorf("exit status %d, want 0 and 8 warnings:\n%s", status, out)
	}
}

// Upgrades and reloads depend on the check. Join addresses without effect are no reason to fail.
func TestValidateAcceptsJoinAddressesWithWhichTheAgentRuns(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.WriteFile(t, "comment", "# no addresses yet")
	other := startAgent(program{}, "n2")
	defer other.stop()
	addr := other.awaitOutput(t, banner)[1]
	for line, runs := range map[string]bool{
		"-retry-join=a:b":                                  true,
		"-retry-join=a:b -retry-max=1":                     false,
		"-retry-join=a:b -retry-max=1 -retry-join=" + addr: true,
		"-retry-join=file:none -retry-max=1":               true,
		"-retry-join=file:comment -retry-join=exec:none":   true,
		"-join=a:b":                     false,
		"-join=a:b -join=" + addr:       true,
		"-join=file:none":               false,
		"-join=file:none -join=" + addr: true,
		"-tags-file=none/tags":          true,
	} {
		args := strings.Fields(line)
		if out, status := validateOutput(t, args...); (status == 0) != runs {
			t.Errorf("%s: exit status %d\n%s", line, status, out)
		}
		a := startAgent(program{}, "n1", args...)
		if runs {
			a.awaitOutput(t, banner)
			a.stop()
		}
		a.checkExit(t, 1)
		a.stop()
	}
	other.stop()
	other.checkExit(t, 1)
}

// lastReason returns the last message that is neither a warning nor a hint, without its prefix.
func lastReason(out string) (reason string) {
	for _, message := range strings.Split("\n"+out, "\n==> ")[1:] {
		if !strings.HasPrefix(message, "Warning: ") && !strings.HasPrefix(message, "hint: ") {
			reason = message
		}
	}
	return reason
}

func TestReloadReadsFilesInAnyForm(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c.json")
	testutil.WriteFile(t, path, "{}")
	a := startAgent(program{}, "n1", "-config-file="+path)
	defer a.stop()
	a.awaitOutput(t, banner)
	reloads := 0
	for form := range testutil.TextForms("") {
		reloads++
		testutil.WriteFile(t, path, testutil.TextForms(fmt.Sprintf(`{"tags": {"reloads": "%d"}}`, reloads))[form])
		a.signals <- syscall.SIGHUP
		a.awaitOutput(t, fmt.Sprintf(`(EventMemberUpdate: n1(?:\n.*)*){%d}`, reloads))
	}
	testutil.WriteFile(t, path, "{\"tags\": {\"city\": \"K\xf6ln\"}}")
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, `Error decoding .*: line 1, column 21: the byte 0xf6, .*; save the file as UTF-8`)
}

// Under sudo, the agent may be one of the other users. It would not start after only the chmod.
func TestValidateKeepsASecretReadableForTheAgent(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	testutil.WriteFile(t, key, "MDEyMzQ1Njc4OWFiY2RlZg==")
	testutil.Require(t, os.Chmod(key, 0o644))
	out, status := validateOutput(t, "-encrypt-file="+key)
	testutil.Want(t, "exit status", status, 0)
	testutil.Want(t, "advice on the group", strings.Contains(out, "first run chgrp GROUP"), os.Geteuid() == 0)
}

func TestSnapshotPathOfAnotherProgramIsLeftAlone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shop.json")
	const content, problem = `{"port": 80}`, "shop.json: the file is not a snapshot; fix snapshot_path"
	testutil.WriteFile(t, path, content)
	if out, status := validateOutput(t, "-snapshot="+path); status != 1 || !strings.Contains(out, problem) {
		t.Errorf("exit status %d\n%s", status, out)
	}
	a := startAgent(program{}, "a", "-snapshot="+path)
	a.awaitOutput(t, `\[ERR\] serf: snapshot: continuing without a snapshot: .*`+problem)
	a.stop()
	<-a.exited
	testutil.CheckFile(t, path, content)
}

// The unit runs -validate before each reload.
func TestSnapshotWithALostSectorIsValid(t *testing.T) {
	path := filepath.Join(t.TempDir(), "snapshot")
	for _, content := range []string{strings.Repeat("\x00", 4096) + "0.2:7946\n", strings.Repeat("\xff", 4096), "alive: we"} {
		testutil.WriteFile(t, path, content)
		if out, status := validateOutput(t, "-snapshot="+path); status != 0 {
			t.Errorf("%.12q: exit status %d\n%s", content, status, out)
		}
	}
}
