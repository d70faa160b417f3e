// Package sshkey signs with the programs of OpenSSH, as git does. It never decodes a private key.
package sshkey

import (
	"bufio"
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"serf/agent/journal"
	"serf/agent/shared/file"
)

const (
	// listTimeout is how long ssh-agent may take to list its keys. A forwarded one can hang.
	listTimeout = 5 * time.Second
	// fileBytesMax limits files with a key or a signature.
	fileBytesMax = 16 << 10
)

// ErrNoKeygen is the error of Sign if OpenSSH is not installed.
var ErrNoKeygen = errors.New("ssh-keygen is not in PATH")

// NotAFile is the text of a SignError for a key in a pipe, such as <(command), or a directory.
// ssh-keygen opens a key several times.
const NotAFile = "not a regular file"

// NotAPath is the text of a SignError for an Identity that is file.Redacted.
const NotAPath = "the value looks like a key, not a file path"

// SignError is a failure of ssh-keygen.
type SignError struct {
	Key  string // its file, or a description
	Text string // of ssh-keygen
}

func (e *SignError) Error() string { return fmt.Sprintf("signing with %s: %s", e.Key, e.Text) }

// Key is a key that can sign.
type Key struct {
	Name        string // its file, or a description
	Fingerprint string
	Public      string // "TYPE BASE64"

	path string // empty for a key in ssh-agent
}

// Signer implements runcmd.Signer.
type Signer struct {
	// Identity is a private key, or the public key of one in ssh-agent. If it is empty, the keys of
	// ssh-agent and of Home/.ssh are offered.
	Identity string
	Home     string
	Environ  []string
	// Terminal is where ssh-keygen reads a passphrase. It is nil if standard input is not one.
	Terminal *os.File
	// Notify shows a request to touch a security key, or a warning.
	Notify func(line string)

	// Tried are the keys that were offered, or the one that has signed.
	Tried []Key
}

// Keys implements runcmd.Signer.
func (s *Signer) Keys(ctx context.Context) (fingerprints []string, choose bool) {
	if s.Identity != "" {
		return nil, false
	}
	for _, key := range slices.Concat(s.agentKeys(ctx), s.fileKeys()) {
		if !slices.Contains(fingerprints, key.Fingerprint) {
			s.Tried, fingerprints = append(s.Tried, key), append(fingerprints, key.Fingerprint)
		}
	}
	return fingerprints, true
}

// agentKeys returns the keys of ssh-agent. If that is hung, it is no longer used, because
// ssh-keygen would wait for it forever, even with a key in a file.
func (s *Signer) agentKeys(ctx context.Context) (keys []Key) {
	limited, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list := exec.CommandContext(limited, "ssh-add", "-L")
	list.Env = s.Environ
	out, err := list.Output() // it fails without an agent, or without keys
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		s.Notify(fmt.Sprintf("warning: ssh-agent did not respond within %v, so only key files can be used; check SSH_AUTH_SOCK", listTimeout))
		s.Environ = append(slices.Clip(s.Environ), "SSH_AUTH_SOCK=")
	}
	for line := range strings.Lines(string(out)) {
		if key, ok := parsePublic([]byte(line)); ok {
			key.Name = strings.TrimSpace(key.Name + " in ssh-agent")
			keys = append(keys, key)
		}
	}
	return keys
}

func (s *Signer) fileKeys() (keys []Key) {
	if s.Home == "" {
		return nil
	}
	dir := filepath.Join(s.Home, ".ssh")
	entries, _ := os.ReadDir(dir) // it need not exist
	for _, entry := range entries {
		private := filepath.Join(dir, entry.Name())
		if !strings.HasPrefix(entry.Name(), "id_") || strings.HasSuffix(private, ".pub") {
			continue
		}
		if key, ok := parsePublic(publicLine(private)); ok {
			key.Name, key.path = private, private
			keys = append(keys, key)
		}
	}
	return keys
}

// publicLine returns the public key for a private one, without asking for a passphrase, or nil.
func publicLine(private string) []byte {
	if info, err := os.Stat(private); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if line, err := file.Read(private+".pub", fileBytesMax); err == nil {
		return line
	}
	// The format of OpenSSH has the public key in a head that is never encrypted.
	content, _ := file.Read(private, fileBytesMax)
	var head struct {
		Magic                   [len("openssh-key-v1\x00")]byte
		Cipher, KDF, KDFOptions string
		Keys                    uint32
		Key                     []byte
		Rest                    []byte `ssh:"rest"`
	}
	if block, _ := pem.Decode(content); block != nil && ssh.Unmarshal(block.Bytes, &head) == nil {
		if public, err := ssh.ParsePublicKey(head.Key); err == nil {
			return ssh.MarshalAuthorizedKey(public)
		}
	}
	return nil
}

// explain returns the cause of a failure of ssh-keygen with the key at path. If a file is not a
// valid key, ssh-keygen reports that path.pub is missing, or an error of its library.
func explain(path string, failure error) string {
	content, err := file.Read(path, fileBytesMax)
	text, word := failure.Error(), journal.ShellWord(path)
	isPrivate := bytes.Contains(content, []byte("OPENSSH PRIVATE KEY-----"))
	block, _ := pem.Decode(content)
	switch {
	case err != nil || !unreadableKey().MatchString(text):
		return text
	case strings.Contains(text, "ssh_askpass: "):
		// The missing file is the program that asks for the passphrase of a valid key.
		return text
	case !isPrivate && block != nil && strings.HasSuffix(block.Type, "PRIVATE KEY") && strings.Contains(text, "No such file"):
		return fmt.Sprintf("a PEM key needs its public key file; create it with: ssh-keygen -y -f %s > %[1]s.pub", word)
	case isPrivate && bytes.Contains(content, []byte("\r\n")):
		return "the file has Windows line endings; convert them to Unix line endings"
	case isPrivate && !bytes.HasSuffix(content, []byte("\n")) && bytes.Count(content, []byte("\n")) > 1:
		return "the file does not end with a newline; add one with: echo >> " + word
	}
	if _, isPublic := parsePublic(content); isPublic {
		return text
	}
	return "the file is not a key that OpenSSH can read; check that it is complete and its line breaks are intact"
}

var unreadableKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile("No such file|invalid format|error in libcrypto")
})

// parsePublic parses the line of a public key. Its comment becomes the name. Agents do not accept
// certificates.
func parsePublic(line []byte) (Key, bool) {
	public, comment, _, _, err := ssh.ParseAuthorizedKey(line)
	if _, isCertificate := public.(*ssh.Certificate); err != nil || isCertificate {
		return Key{}, false
	}
	return newKey(comment, public), true
}

func newKey(name string, public ssh.PublicKey) Key {
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))
	return Key{Name: name, Fingerprint: ssh.FingerprintSHA256(public), Public: line}
}

// Sign implements runcmd.Signer. The error is ErrNoKeygen or a *SignError.
func (s *Signer) Sign(ctx context.Context, fingerprint, namespace string, message []byte) ([]byte, error) {
	if s.Identity == file.Redacted {
		return nil, &SignError{Key: "-identity or SERF_IDENTITY", Text: NotAPath}
	}
	if info, err := os.Stat(s.Identity); err == nil && !info.Mode().IsRegular() {
		return nil, &SignError{Key: s.Identity, Text: NotAFile}
	}
	if _, err := exec.LookPath("ssh-keygen"); err != nil {
		return nil, ErrNoKeygen
	}
	if s.Identity != "" { // otherwise Keys has found out whether ssh-agent responds
		s.agentKeys(ctx)
	}
	key := Key{Name: s.Identity, path: s.Identity}
	if i := slices.IndexFunc(s.Tried, func(k Key) bool { return k.Fingerprint == fingerprint }); i >= 0 {
		key = s.Tried[i]
	}
	signature, err := s.signWith(ctx, key, namespace, message)
	if err != nil {
		return nil, &SignError{Key: key.Name, Text: explain(key.path, err)}
	}
	if public, err := keyOf(signature); err == nil {
		s.Tried = []Key{newKey(key.Name, public)}
	}
	return signature, nil
}

// signWith passes the message in a file, because ssh-keygen may need its input for a passphrase.
func (s *Signer) signWith(ctx context.Context, key Key, namespace string, message []byte) ([]byte, error) {
	dir, err := os.MkdirTemp("", "serf-run")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	input := filepath.Join(dir, "run")
	err = os.WriteFile(input, message, 0o600)
	if err == nil && key.path == "" {
		key.path = filepath.Join(dir, "key.pub")
		err = os.WriteFile(key.path, []byte(key.Public+"\n"), 0o600)
	}
	if err == nil {
		err = s.keygen(ctx, "-Y", "sign", "-n", namespace, "-f", key.path, input)
	}
	if err != nil {
		return nil, err
	}
	return file.Read(input+".sig", fileBytesMax)
}

// keygen runs ssh-keygen. If it fails, the error has its messages.
func (s *Signer) keygen(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, "ssh-keygen", args...)
	cmd.Env = s.Environ
	if s.Terminal != nil {
		cmd.Stdin = s.Terminal
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // restores the echo
		cmd.WaitDelay = time.Second
	}
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = stderr.Close() })() // SSH_ASKPASS may keep it open
	messages := s.readMessages(stderr)
	if err := cmd.Wait(); err == nil || messages == "" {
		return err
	}
	return errors.New(messages)
}

// readMessages returns the lines of ssh-keygen as one, without prompts and decoration.
func (s *Signer) readMessages(stderr io.Reader) string {
	var messages []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		line := lines.Text()
		if strings.HasPrefix(line, "Enter passphrase") { // without a terminal, no newline follows
			_, line, _ = strings.Cut(line, ": ")
		}
		line = strings.Trim(line, "@ \r")
		switch {
		case strings.HasPrefix(line, "Confirm user presence"):
			s.Notify(line)
		case line != "" && !strings.HasPrefix(line, "Signing file"):
			messages = append(messages, strings.TrimSuffix(line, "."))
		}
	}
	return strings.Join(messages, "; ")
}

// keyOf returns the public key in a signature file.
func keyOf(signature []byte) (ssh.PublicKey, error) {
	block, _ := pem.Decode(signature)
	var head struct {
		Magic   [len("SSHSIG")]byte
		Version uint32
		Key     []byte
		Rest    []byte `ssh:"rest"`
	}
	if block == nil || ssh.Unmarshal(block.Bytes, &head) != nil {
		return nil, errors.New("not an SSH signature")
	}
	return ssh.ParsePublicKey(head.Key)
}
