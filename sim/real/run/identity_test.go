//go:build real

package run

import (
	"encoding/base64"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// A CI job has its key in a variable, and passes that instead of a path.
func TestKeyInPlaceOfItsPathIsNotShown(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.addServer("web1", "-release-file="+s.path("releases.json"), "-event-handler=release:http=true")
	s.Join(a)
	s.awaitServing(1)
	key := s.read(".ssh/id_ed25519")
	testutil.Require(t, os.Remove(s.path(".ssh/id_ed25519")))
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	serf := func(line string, env []string, flags ...string) process.Result {
		words := args(line)
		cmd := a.Command(t.Context(), words[0], slices.Concat(flags, words[1:])...)
		cmd.Dir, cmd.Env = s.dir, slices.Concat(s.env, env)
		r, err := process.Run(cmd)
		testutil.Require(t, err)
		for _, part := range []string{strings.Split(key, "\n")[2], encoded[100:140]} {
			if strings.Contains(r.Stdout+r.Stderr+a.Log(), part) {
				t.Errorf("serf %s shows the key:\n%s%s", line, r.Stdout, r.Stderr)
			}
		}
		return r
	}
	const load = `printf '%s\n' "$KEY" | ssh-add -`
	lines := []string{"run -all sh true", "release -service=http -min-up=0 -drain=1ms -healthy-for=0 v1"}
	for _, line := range lines {
		for _, value := range []string{key, strings.ReplaceAll(key, "\n", `\n`), encoded} {
			for _, r := range []process.Result{
				serf(line, []string{"SERF_IDENTITY=" + value}), serf(line, nil, "-identity="+value), serf(line, nil, "-i", value),
			} {
				s.check(r.Status, 1, r.Stdout+r.Stderr, `.*looks like a key, not a file path.*`, `hint: .*: `+regexp.QuoteMeta(load))
			}
		}
		serf(line, []string{"SERF_IDENTITY=" + key}, "-format=json")
	}

	s.startSSHAgent()
	s.tool("sh", "-c", `KEY=$0; `+load, strings.TrimSpace(key)) // as from $(cat FILE)
	for _, line := range lines {
		r := serf(line, nil)
		s.check(r.Status, 0, r.Stdout+r.Stderr)
	}
}

func TestSigningWithoutAnAccountHasAHint(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Start(1, process.Ours, s.signed()...)[0]
	// As in a container, /etc/passwd lacks the user of the command.
	s.write("passwd", "")
	s.write("nsswitch.conf", "passwd: files\n")
	a.Wrapper = []string{"unshare", "-m", "sh", "-ec",
		`mount --bind passwd /etc/passwd; mount --bind nsswitch.conf /etc/nsswitch.conf; exec "$@"`, "sh"}
	s.run(1, args("-all sh true"), `Error signing .*No user exists for uid.*`, `hint: .*/etc/passwd.*`)
	s.write("passwd", "ci:x:0:0::/:/bin/sh\n")
	s.run(0, args("-all sh true"))
}
