//go:build real

package keys

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) { process.Suite{Parallel: 6}.Main(process.WithEmptyHome(m.Run)) }

// site is a cluster whose hosts each have a key file and a keyring file.
type site struct {
	*process.Cluster
	t   *testing.T
	dir string
	key string // the first one
}

// newSite starts n agents with additional arguments.
func newSite(t *testing.T, n int, args ...string) *site {
	t.Parallel()
	s := &site{Cluster: process.NewCluster(t), t: t, dir: t.TempDir(), key: newKey()}
	for range n {
		s.Join(s.add(args...))
	}
	s.AwaitAgreement()
	return s
}

func newKey() string { return base64.StdEncoding.EncodeToString([]byte(rand.Text()[:24])) }

func (s *site) add(args ...string) *process.Agent {
	a := s.Add(process.Ours, args...)
	s.encrypt(a)
	return a
}

// encrypt gives a the first key and a keyring file.
func (s *site) encrypt(a *process.Agent) {
	testutil.WriteFile(s.t, s.keyFile(a), s.key)
	a.Args = append(a.Args, "-encrypt-file="+s.keyFile(a), "-keyring-file="+s.keyringFile(a))
}

func (s *site) keyFile(a *process.Agent) string     { return filepath.Join(s.dir, a.Node+".key") }
func (s *site) keyringFile(a *process.Agent) string { return filepath.Join(s.dir, a.Node+".json") }

// keyring returns the stored keys of a, the primary key first.
func (s *site) keyring(a *process.Agent) (keys []string) {
	s.t.Helper()
	text, err := os.ReadFile(s.keyringFile(a))
	testutil.Require(s.t, err)
	testutil.Require(s.t, json.Unmarshal(text, &keys))
	return keys
}

func (s *site) restart(a *process.Agent) {
	if a.Running() {
		a.Kill()
	}
	s.Join(a)
}

// replaceKeyFile follows the hint for a host that has missed a rotation.
func (s *site) replaceKeyFile(a *process.Agent, key string) {
	testutil.WriteFile(s.t, s.keyFile(a), key)
	if err := os.Remove(s.keyringFile(a)); !errors.Is(err, fs.ErrNotExist) {
		testutil.Require(s.t, err)
	}
	s.restart(a)
}

// awaitStatus waits until each running agent lists a with the status. Only agents other than the
// first one may not list it at all.
func (s *site) awaitStatus(a *process.Agent, status string) {
	s.t.Helper()
	for i, observer := range s.Running() {
		process.Eventually(s.t, a.Node+" is "+status, func() error {
			out := strings.TrimSpace(observer.MustRun(s.t, "members", "-name="+a.Node))
			if (i == 0 || out != "") && !strings.Contains(out, status) {
				return fmt.Errorf("%s lists %q", observer.Node, out)
			}
			return nil
		})
	}
}

// keys runs "serf keys" without a terminal, and checks its exit status and parts of its output.
func (s *site) keys(a *process.Agent, args string, status int, want ...string) {
	s.t.Helper()
	s.keysWith(a.Path, a, args, status, want...)
}

// lateResponses matches the errors of both programs if a member has not responded in time.
var lateResponses = regexp.MustCompile(`no response from|nodes reported success`)

// keysWith is keys with the program at path. It repeats a command whose few seconds were too short
// for a busy machine.
func (s *site) keysWith(path string, a *process.Agent, args string, status int, want ...string) {
	s.t.Helper()
	process.Eventually(s.t, "all members respond to "+args, func() error {
		r, err := process.Run(a.ClientCommand(s.t.Context(), path, "keys", strings.Fields(args)...))
		testutil.Require(s.t, err)
		out := r.Stdout + r.Stderr
		if r.Status == status && !slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
			return nil
		}
		if !lateResponses.MatchString(out) {
			s.t.Fatalf("want exit status %d and %q, got %d and\n%s", status, want, r.Status, out)
		}
		return errors.New(out)
	})
}

// wantOnly checks that n agents are running, that they form one cluster, and that they accept no
// other key than this one.
func (s *site) wantOnly(key string, n int) {
	s.t.Helper()
	s.AwaitAgreement()
	want := fmt.Sprintf("...\n\n%s  [%d/%d]\n", key, n, n)
	process.Eventually(s.t, "one key on all members", func() error {
		if r := s.Running()[0].Run(s.t, "keys", "-list"); r.Status != 0 || !strings.HasSuffix(r.Stdout, want) {
			return fmt.Errorf("want %s, got %s", want, r.Stdout)
		}
		return nil
	})
}
