package sshsig

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/sim/testutil"
)

// lineForms are lines in which KEY stands for a public key. They are tested for serf:deploy.
var lineForms = []struct {
	line    string
	allows  bool
	problem string
	differs bool // ssh-keygen allows it
}{
	{line: `alice KEY`, allows: true},
	{line: " \talice \t KEY  alice@laptop, \"old\r", allows: true},
	{line: `alice,bob KEY`, allows: true},
	{line: `"alice" KEY`, allows: true},
	{line: `* KEY`, allows: true},
	{line: `# alice KEY`},
	{line: `alice namespaces="serf:deploy" KEY`, allows: true},
	{line: `alice NameSpaces="git,serf:d?p*y" KEY comment`, allows: true},
	{line: `alice namespaces="serf:*,!serf:sh" KEY`, allows: true},
	{line: `alice namespaces="a b,a\"b,**" KEY`, allows: true},
	{line: `alice namespaces="serf:*,!serf:dep*" KEY`},
	{line: `alice namespaces="!serf:deploy,*" KEY`},
	{line: `alice namespaces="!serf:sh" KEY`},
	{line: `alice namespaces="serf:sh" KEY`},
	{line: `alice namespaces="serf:Deploy,serf:deplo,deploy,serf:deploy?,serf:[d]eploy" KEY`},
	{line: `alice namespaces="git, serf:deploy" KEY`},
	{line: `alice namespaces="" KEY`},
	{line: "alice namespaces=\"git\" KEY\nalice KEY", allows: true},
	{line: "alice nonsense\nalice KEY", allows: true, problem: "f:1: invalid key"},
	{line: `alice valid-after="20200101",valid-before="20990101Z" KEY`, allows: true},
	{line: `alice valid-after="202001011200z",valid-before="20990101120000UTC" KEY`, allows: true},
	{line: `alice valid-after="20990101" KEY`},
	{line: `alice valid-before="20200101" KEY`},
	{line: `alice valid-after="20990101",valid-before="20200101" KEY`, problem: "must be later"},
	{line: `alice valid-before="2099-01-01" KEY`, problem: "invalid time"},
	{line: `alice valid-before="20991301" KEY`, problem: "invalid time"},
	{line: `alice valid-before="00010101Z" KEY`, problem: "invalid time"},
	{line: `alice valid-before=20990101 KEY`, problem: "double quotes"},
	{line: `alice namespaces=serf:deploy KEY`, problem: "double quotes"},
	{line: `alice namespaces="serf:deploy KEY`, problem: "invalid key"},
	{line: `alice namespaces="*",namespaces="*" KEY`, problem: "more than once"},
	{line: `alice namespaces="*", valid-before="20990101" KEY`, problem: "without spaces"},
	{line: `alice namespaces="*" valid-before="20200101" KEY`, problem: "invalid key"},
	{line: `alice cert-authority KEY`, problem: `"cert-authority" is not supported`},
	{line: `alice no-touch-required KEY`, problem: "not supported"},
	{line: `alice, bob KEY`, problem: `"bob" is not supported`},
	{line: `alice ssh-ed25519 AAAA`, problem: "invalid key"},
	{line: `alice`, problem: "invalid key"},
	{line: `KEY alice@laptop`, problem: `f:1: the line must begin with a name, as in "alice ssh-ed25519 …"`},
	{line: `namespaces="git,alice" KEY`, problem: "must begin with a name", differs: true},
	{line: `restrict KEY`, problem: "must begin with a name"},
	{line: `command="/bin/backup",no-pty KEY`, problem: "must begin with a name"},
	{line: `pty,from="10.0.0.1" KEY`, problem: "must begin with a name"},
	{line: `alice,namespaces="serf:sh" KEY`, problem: "must begin with a name", differs: true},
	{line: `CN=alice,alice KEY`, allows: true},
	{line: `!bob,alice KEY`, allows: true},
	{line: `!alice KEY`, problem: "begin it with #"},
	{line: `;alice KEY`, problem: "begin it with #"},
	{line: `@revoked KEY`, problem: "begin it with #"},
	{line: `// KEY`, problem: "begin it with #"},
	{line: "\u00a0#alice KEY"},
	{line: `alice namespaces="serf:*, !serf:deploy" KEY`, problem: "without spaces", differs: true},
	{line: `alice namespaces="*,! serf:deploy" KEY`, problem: "without spaces", differs: true},
	{line: `alice namespaces="serf:*,!deploy" KEY`, problem: "is serf:NAME", differs: true},
	{line: `alice namespaces="serf:*,!dep*" KEY`, problem: "is serf:NAME", differs: true},
	{line: `alice namespaces="serf:*,!*sh,!s?rf:x" KEY`, allows: true},
	{line: `alice namespaces="*,!git" KEY`, allows: true},
	{line: `alice namespaces="serf:*,!serf" KEY`, problem: "is serf:NAME", differs: true},
	{line: `alice namespaces="serf:deploy**" KEY`, allows: true},
	{line: "alice\tKEY", allows: true},
	{line: `@cert-authority KEY`, problem: "begin it with #"},
	{line: `"" KEY`, problem: "must begin with a name"},
	{line: "al\x1bice KEY", problem: "must begin with a name"},
	{line: `alice namespaces=*"" KEY`, problem: "double quotes"},
	{line: `alice namespaces="*""" KEY`, problem: "double quotes"},
	{line: `alice namespaces="*"x KEY`, problem: "double quotes"},
	{line: `alice restrict,namespaces="*" KEY`, problem: "not supported"},
	{line: `alice valid-after="20990101",valid-before="20200101",restrict KEY`, problem: "not supported"},
	{line: `alice valid-before="2099010112" KEY`, problem: "invalid time"},
	{line: `alice valid-before="209901011200000" KEY`, problem: "invalid time"},
	{line: `alice ecdsa-sha2-nistp256 AAAA`, problem: "invalid key"},
	{line: `alice sk-ssh-ed25519@openssh.com AAAA`, problem: "invalid key"},
	{line: `alice ssh-rsa KEY`, problem: "invalid key"},
	{line: `alice ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAAXg=`, problem: "invalid key"},
	{line: `alice ` + laterKey, problem: `keys of type "ssh-mldsa44-ed25519@openssh.com" are not supported`},
	{line: `alice namespaces="*" ` + laterKey, problem: "keys of type"},
}

// laterKey has a type that only later versions of OpenSSH know.
const laterKey = "ssh-mldsa44-ed25519@openssh.com AAAAH3NzaC1tbGRzYTQ0LWVkMjU1MTlAb3BlbnNzaC5jb20AAAABeA=="

func TestFormsOfLines(t *testing.T) {
	key := sshsigtest.NewKey()
	for _, tt := range lineForms {
		s := parseSigners("f", []byte(strings.ReplaceAll(tt.line, "KEY", key.Line())))
		_, allows := s.Find(key.Fingerprint(), "serf:deploy", time.Now())
		problems := strings.Join(s.Problems, "\n")
		if allows != tt.allows || !strings.Contains(problems, tt.problem) || (tt.problem == "" && problems != "") {
			t.Errorf("%s: allows %v with %q, want %v with %q", tt.line, allows, problems, tt.allows, tt.problem)
		}
		if _, other := s.Find(sshsigtest.NewKey().Fingerprint(), "serf:deploy", time.Now()); other {
			t.Errorf("%s allows another key", tt.line)
		}
	}
}

func TestOpenSSHAgreesOnFormsOfLines(t *testing.T) {
	testutil.NeedPrograms(t, "ssh-keygen")
	key, dir := sshsigtest.NewKey(), t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "sig"), string(key.SignFile("serf:deploy", []byte("message"))))
	for _, tt := range lineForms {
		testutil.WriteFile(t, filepath.Join(dir, "allowed"), strings.ReplaceAll(tt.line, "KEY", key.Line())+"\n")
		cmd := exec.Command("ssh-keygen", "-Y", "verify", "-f", "allowed", "-I", "alice", "-n", "serf:deploy", "-s", "sig")
		cmd.Dir, cmd.Stdin = dir, strings.NewReader("message")
		if out, err := cmd.CombinedOutput(); (err == nil) != (tt.allows || tt.differs) {
			t.Errorf("%s: ssh-keygen says %q, %v", tt.line, out, err)
		}
	}
}

func TestValidityIncludesItsLimits(t *testing.T) {
	key := sshsigtest.NewKey()
	s := parseSigners("f", []byte(`a valid-after="20300101Z",valid-before="20300101000010Z" `+key.Line()))
	for offset, want := range map[time.Duration]bool{-time.Millisecond: false, 0: true, 10900 * time.Millisecond: true, 11 * time.Second: false} {
		if _, got := s.Find(key.Fingerprint(), "serf:a", time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).Add(offset)); got != want {
			t.Errorf("after %v: allowed %v, want %v", offset, got, want)
		}
	}
}

func TestFileMayComeFromAnyEditor(t *testing.T) {
	key := sshsigtest.NewKey()
	forms := testutil.TextForms("# keys\nalice " + key.Line() + "\n")
	forms["latin-1 comment"] = "# J\xfcrgen\r\nalice " + key.Line() + "\r\n"
	forms["latin-1 comment, old Macintosh line ends"] = "# J\xfcrgen\ralice " + key.Line() + "\r"
	for form, text := range forms {
		s := parseSigners("f", []byte(text))
		if name, _ := s.Find(key.Fingerprint(), "serf:a", time.Now()); name != "alice" || s.Problems != nil {
			t.Errorf("%s: name %q, problems %q", form, name, s.Problems)
		}
	}
}

func TestUnusableFilesAreErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "allowed")
	if _, err := ReadSigners(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	if _, err := ReadSigners(filepath.Dir(path)); !strings.HasSuffix(fmt.Sprint(err), " is not a regular file") {
		t.Errorf("directory: %v", err)
	}
	testutil.WriteFile(t, path, strings.Repeat("\n", fileBytesMax+1))
	if _, err := ReadSigners(path); err == nil {
		t.Error("a file above the limit was read")
	}
	testutil.WriteFile(t, path, "")
	for mode, writable := range map[fs.FileMode]bool{0o644: false, 0o664: true, 0o646: true} {
		err := os.Chmod(path, mode)
		if err == nil {
			_, err = ReadSigners(path)
		}
		if runtime.GOOS != "windows" && (errors.Is(err, ErrWritable) != writable || (!writable && err != nil)) {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
}

func FuzzSigners(f *testing.F) {
	for _, tt := range lineForms {
		f.Add([]byte(tt.line))
	}
	key := sshsigtest.NewKey()
	f.Fuzz(func(t *testing.T, content []byte) {
		s := parseSigners("f", bytes.ReplaceAll(content, []byte("KEY"), []byte(key.Line())))
		name, ok := s.Find(key.Fingerprint(), "serf:deploy", time.Now())
		if ok && (name == "" || strings.ContainsAny(name, "\n\x00") || !bytes.Contains(content, []byte("KEY"))) {
			t.Errorf("%q allows the key as %q", content, name)
		}
	})
}

func TestKeyMustHaveItsDeclaredType(t *testing.T) {
	line := "alice " + sshsigtest.NewKey().Line()
	for _, text := range []string{strings.Replace(line, "ssh-ed25519", "ssh-rsa", 1), line + "!"} {
		if s := parseSigners("f", []byte(text)); len(s.Problems) != 1 || s.Allows("deploy", time.Now()) {
			t.Errorf("%s: problems %q", text, s.Problems)
		}
	}
}

func TestFilesCanBeConcatenated(t *testing.T) {
	file := "\uFEFF# keys\nalice " + strings.Replace(sshsigtest.NewKey().Line(), " ", "\t", 1) + "\n"
	if s := parseSigners("f", []byte(file+file)); s.Problems != nil || len(s.Rights(nil, time.Now())) != 2 {
		t.Errorf("problems %q", s.Problems)
	}
}
