package auth

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

const token = "Zr0mF3n9cX5pQk7vB2sLhT8y"

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTokensHaveRoles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write(t, path, "\ufeff# role name token\r\n"+
		"metrics\tprometheus  sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\r\n\r\n"+
		"event deploy-ci "+token+"\r\n")
	tokens, err := Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]Client{"test": {"prometheus", Metrics}, token: {"deploy-ci", Event}} {
		if got, ok := tokens.Find(text); !ok || got != want {
			t.Errorf("%s: got %v, %v, want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "x" + token, token[1:], "sha256:"} {
		if got, ok := tokens.Find(text); ok {
			t.Errorf("%q: got %v, want none", text, got)
		}
	}
}

func TestInvalidTokensFilesAreRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	for text, want := range map[string]string{
		"event ci":                "line 1: wrong number of fields (2)",
		"\nadmin ci " + token:     "line 2: invalid role",
		"event ci/1 " + token:     "line 1: invalid name",
		token + " ci event":       "line 1: invalid role",
		"event " + token + "= ci": "line 1: invalid name",
		fmt.Sprintf("event ci sha256:%x", sha256.Sum256(nil)):           "empty token",
		fmt.Sprintf("event ci sha256:%x", sha256.Sum256([]byte("\n"))):  "empty token",
		fmt.Sprintf("event ci sha256:%xzz", sha256.Sum256([]byte("a"))): "line 1: invalid hash",
		"event ci sha256:abcd":                     "line 1: invalid hash",
		"event ci " + strings.Repeat("a", 257):     "line 1: token is 257 characters long",
		"event ci \x1b" + token:                    "line 1: token contains characters",
		"event":                                    path + ": line 1: wrong number of fields (1)",
		"event ci short":                           "line 1: token is 5 characters long",
		"event ci sha256:abc":                      "line 1: invalid hash",
		"event ci K\u00f6ln" + token:               "line 1: token contains characters",
		"event ci K\xf6ln" + token:                 "UTF-8",
		strings.Repeat("event a "+token+"\n", 257): "more than 256 tokens",
	} {
		write(t, path, text)
		_, err := Load(path, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), token) {
			t.Errorf("%.40q: got error %v, want %q and no token", text, err, want)
		}
	}
}

func TestChangedFileIsReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write(t, path, "read alice "+token+"\n")
	var failures []error
	tokens, err := Load(path, func(err error) { failures = append(failures, err) })
	if err != nil {
		t.Fatal(err)
	}
	role := func() Role {
		tokens.files[0].checked = time.Time{} // as if checkInterval had passed
		c, _ := tokens.Find(token)
		return c.Role
	}
	write(t, path, "operator alice "+token+"\n")
	if got := role(); got != Operator {
		t.Errorf("after a change: got role %v, want operator", got)
	}
	write(t, path, "broken")
	if got := role(); got != None || len(failures) != 1 {
		t.Errorf("with an invalid file: got role %v and errors %v, want none and one error", got, failures)
	}
	role()
	if len(failures) != 1 {
		t.Errorf("the same version was reported %d times", len(failures))
	}
	_ = os.Remove(path)
	role()
	write(t, path, "broken again\nread alice "+token+"\n")
	if got := role(); got != Read || len(failures) != 3 {
		t.Errorf("with a deleted and then an invalid file: got role %v and errors %v, want read and three", got, failures)
	}
	write(t, path, "event alice "+token+"\n")
	if got := role(); got != Event {
		t.Errorf("after a correction: got role %v, want event", got)
	}
}

func TestEachSignOfAChangeRevokesAToken(t *testing.T) {
	const same, longer = "event bobby 0123456789abcdef01234567", "event bobby 0123456789abcdef012345678"
	rewrite := func(path, text string, modified time.Time) {
		write(t, path, text)
		testutil.Require(t, os.Chtimes(path, modified, modified))
	}
	then := time.Unix(1000, 0)
	for name, change := range map[string]func(path string){
		"time":     func(path string) { rewrite(path, same, then.Add(time.Hour)) },
		"size":     func(path string) { rewrite(path, longer, then) },
		"deletion": func(path string) { testutil.Require(t, os.Remove(path)) },
		"other file": func(path string) {
			rewrite(path+".new", same, then)
			testutil.Require(t, os.Rename(path+".new", path))
		},
	} {
		path := filepath.Join(t.TempDir(), "tokens")
		rewrite(path, "event alice "+token, then)
		synctest.Test(t, func(t *testing.T) {
			tokens, err := Load(path, nil)
			testutil.Require(t, err)
			isValid := func() bool { _, ok := tokens.Find(token); return ok }
			time.Sleep(checkInterval)
			isValid()
			change(path)
			testutil.Want(t, name+": valid until the next look at the file", isValid(), true)
			time.Sleep(checkInterval)
			testutil.Want(t, name+": valid afterwards", isValid(), false)
		})
	}
}

func TestFaultOfTheFileIsReportedEachTimeItAppears(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	write(t, path, "")
	synctest.Test(t, func(t *testing.T) {
		reports := 0
		tokens, err := Load(path, func(error) { reports++ })
		testutil.Require(t, err)
		for _, text := range []string{"broken", "broken", "", "broken"} {
			write(t, path, text)
			time.Sleep(checkInterval)
			tokens.Find(token)
		}
		testutil.Want(t, "reports", reports, 2)
	})
}

// A change of permissions shows neither in the size nor in the time of a file.
func TestFileWithAFaultIsReadUntilItWorks(t *testing.T) {
	path, then := filepath.Join(t.TempDir(), "tokens"), time.Unix(1000, 0)
	write(t, path, "")
	synctest.Test(t, func(t *testing.T) {
		tokens, err := Load(path, nil)
		testutil.Require(t, err)
		for _, role := range []string{"evnet", "event"} {
			write(t, path, role+" alice "+token)
			testutil.Require(t, os.Chtimes(path, then, then))
			time.Sleep(checkInterval)
			_, ok := tokens.Find(token)
			testutil.Want(t, role, ok, role == "event")
		}
	})
}

func TestOperatorFileIsFollowed(t *testing.T) {
	dir := t.TempDir()
	path, others := filepath.Join(dir, "token"), filepath.Join(dir, "tokens")
	write(t, path, "old\n")
	write(t, others, "read alice "+token)
	synctest.Test(t, func(t *testing.T) {
		tokens, err := Load(others, nil)
		testutil.Require(t, err)
		reports := 0
		tokens = tokens.WithOperatorFile(path, "old", func(error) { reports++ })
		wantOperator := func(want string) {
			t.Helper()
			time.Sleep(checkInterval)
			for _, text := range []string{"old", "new one", "", " "} {
				client, _ := tokens.Find(text)
				testutil.Want(t, fmt.Sprintf("%q is an operator", text), client.Role == Operator, text == want)
			}
			client, _ := tokens.Find(token)
			testutil.Want(t, "role of alice", client.Role, Read)
		}
		wantOperator("old")
		write(t, path, "\ufeff new one\r\n")
		client, _ := tokens.Find("new one")
		testutil.Want(t, "immediately after the change", client, Client{"rpc_auth", Operator})
		wantOperator("new one")
		write(t, path, " \n")
		wantOperator("none")
		write(t, path, "old")
		wantOperator("old")
		testutil.Require(t, os.Remove(path))
		wantOperator("none")
		testutil.Want(t, "reports", reports, 2)
	})
}
