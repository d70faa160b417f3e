//go:build unix

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// makePipe replaces the file at path with a named pipe, and returns the content of that file.
func makePipe(t *testing.T, path string) (content string) {
	content = readText(t, path)
	testutil.Require(t, syscall.Mkfifo(path+".pipe", 0o600))
	testutil.Require(t, os.Rename(path+".pipe", path))
	return content
}

// credentials is a directory with the files of an agent that requires tokens and certificates.
type credentials string

const pipedToken = "Zr0mF3n9cX5pQk7vB2sLhT8y"

var credentialFlags = map[string]string{
	"token": "-rpc-auth-file", "tokens": "-auth-tokens-file",
	"server.crt": "-rpc-tls-cert", "server.key": "-rpc-tls-key", "client.crt": "-rpc-tls-client-ca",
}

func newCredentials(t *testing.T) (c credentials, args []string) {
	c = credentials(writeCertificates(t, "server", "client"))
	testutil.WriteFile(t, c.path("token"), "operator-token\n")
	testutil.WriteFile(t, c.path("tokens"), "read ci "+pipedToken+"\n")
	for name, flag := range credentialFlags {
		args = append(args, flag+"="+c.path(name))
	}
	for _, name := range []string{"server.crt", "client.crt"} { // for the client
		testutil.WriteFile(t, c.path("copy-"+name), readText(t, c.path(name)))
	}
	return c, args
}

func (c credentials) path(name string) string { return filepath.Join(string(c), name) }

func (c credentials) logIn(t *testing.T, addr, token string) error {
	files := rpc.TLSFiles{CA: c.path("copy-server.crt"), Cert: c.path("copy-client.crt"), Key: c.path("client.key")}
	settings, err := files.Client("server")
	testutil.Require(t, err)
	return dialOnce(t, rpc.Options{Addr: addr, AuthKey: token, TLS: settings})
}

// doctor returns what serf doctor prints about the agent, which reads its configuration again.
func (c credentials) doctor(addr string) string {
	out, errs, _ := runOn(addr, false, "doctor", "-quick", "-rpc-auth=operator-token", "-rpc-tls-server-name=server",
		"-rpc-tls-ca="+c.path("copy-server.crt"), "-rpc-tls-cert="+c.path("copy-client.crt"), "-rpc-tls-key="+c.path("client.key"))
	return out + errs
}

func TestCredentialsFromPipesAreReadOnce(t *testing.T) {
	t.Parallel()
	c, args := newCredentials(t)
	for name := range credentialFlags {
		content := makePipe(t, c.path(name))
		go func() { _ = os.WriteFile(c.path(name), []byte(content), 0o600) }()
	}
	a, addr := startTLSAgent(t, args...)
	for name := range credentialFlags { // as a late writer does
		testutil.Require(t, os.Chtimes(c.path(name), time.Time{}, time.Unix(1, 0)))
	}
	wantLogins := func() {
		t.Helper()
		if c.logIn(t, addr, "wrong") == nil { // this also makes the agent check the files of tokens
			t.Error("a wrong token was accepted")
		}
		testutil.Require(t, c.logIn(t, addr, "operator-token"))
		testutil.Require(t, c.logIn(t, addr, pipedToken))
	}
	wantLogins()
	if out := c.doctor(addr); !regexp.MustCompile(`(?m)^ok +config`).MatchString(out) {
		t.Errorf("serf doctor printed:\n%s", out)
	}

	// A certificate is renewed while its key stays in the pipe.
	testutil.Require(t, os.Remove(c.path("server.crt")))
	testutil.WriteFile(t, c.path("server.crt"), readText(t, c.path("copy-server.crt")))
	wantLogins()
	for name := range credentialFlags {
		if name != "server.crt" {
			testutil.Require(t, os.Remove(c.path(name)))
		}
	}
	wantLogins()
	if strings.Contains(a.out.String(), "Failed to reload") {
		t.Errorf("the agent printed:\n%s", a.out)
	}
}

func TestPipeThatReplacesACredentialIsNotOpened(t *testing.T) {
	t.Parallel()
	for name := range credentialFlags {
		t.Run(name, func(t *testing.T) {
			c, args := newCredentials(t)
			a, addr := startTLSAgent(t, args...)
			makePipe(t, c.path(name))
			if c.logIn(t, addr, "wrong") == nil {
				t.Error("a wrong token was accepted")
			}
			a.awaitOutput(t, `Failed to reload .*`+name+`: a pipe is only read at startup`)
			if name == "token" {
				a.signals <- syscall.SIGHUP
				a.awaitOutput(t, "Failed to reload configs")
			}
		})
	}
}

func TestPipeInTheConfigDirectoryBlocksNoReload(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "z.json")
	testutil.WriteFile(t, path, "{}")
	a, _ := startTLSAgent(t, "-config-dir="+dir)
	makePipe(t, path)
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, `z\.json': not a regular file; remove it from the directory`)
	testutil.Require(t, os.Remove(path))
	testutil.WriteFile(t, path, `{"tags": {"a": "b"}}`)
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, "EventMemberUpdate")
}

// This test is not parallel, because the other agents of this process would name the pipe too.
func TestPipeWithoutAWriterIsNamed(t *testing.T) {
	dir := t.TempDir()
	tokens, config := filepath.Join(dir, "tokens"), filepath.Join(dir, "config")
	testutil.Require(t, syscall.Mkfifo(tokens, 0o600))
	testutil.WriteFile(t, config, "{}")
	a := startAgent(program{}, "a", "-auth-tokens-file="+tokens, "-config-file="+config)
	defer func() {
		a.stop()
		<-a.exited
	}()
	a.awaitOutput(t, "Still reading .*tokens, possibly a pipe without a writer")
	testutil.WriteFile(t, tokens, "read ci "+pipedToken)
	a.awaitOutput(t, "Log data will now stream")

	makePipe(t, config)
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, "Still reading .*config, ")
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, "Waiting for the previous reload to finish")
	testutil.Require(t, os.Rename(config, config+".pipe"))
	testutil.WriteFile(t, config, `{"tags": {"a": "b"}}`)
	testutil.WriteFile(t, config+".pipe", "{}")
	a.awaitOutput(t, "EventMemberUpdate")
}

// serf render reads its token to check its flags, and again for each connection.
func TestCommandReadsItsTokenFromAPipeOnce(t *testing.T) {
	t.Parallel()
	addr := serveBackend(t, &fakeBackend{}, rpc.ServerConfig{AuthKey: pipedToken})
	token, template := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "template")
	testutil.WriteFile(t, template, "rendered")
	testutil.Require(t, syscall.Mkfifo(token, 0o600))
	go func() { _ = os.WriteFile(token, []byte(pipedToken), 0o600) }()
	out, errs, _ := runOn(addr, false, "render", "-template="+template, "-rpc-auth-file="+token)
	testutil.Want(t, errs, out, "rendered")
}
