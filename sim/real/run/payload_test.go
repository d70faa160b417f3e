//go:build real

package run

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestPayloadFileArrivesIntactAndIsNotLogged(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Start(1, process.Ours, s.signed("-event-handler=run:signed=cat >"+s.path("copy"), "-event-handler=query:unsigned=cat >"+s.path("copy"))...)[0]
	const key = "\xfe\x00secret\x80"
	s.write("key", key)
	for _, handler := range []string{"signed", "unsigned"} {
		s.write("copy", "")
		s.run(0, args("-all -payload-file=key "+handler), `1 ok in .*`)
		testutil.Want(t, "the copy of "+handler, s.read("copy"), key)
	}
	s.run(0, args("-all signed", "public"), `1 ok in .*`)
	s.await("the argument is logged", func() bool { return strings.Contains(a.Log(), `"public"`) })
	if log := a.Log(); strings.Contains(log, "secret") || strings.Count(log, ": 9 bytes from a file") != 2 {
		t.Errorf("want only the size of the file in the log:\n%s", log)
	}
}

func TestShellOfTheGuideHidesItsScriptFromPs(t *testing.T) {
	t.Parallel()
	testutil.NeedPrograms(t, "bash", "ps")
	guide, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "run.md"))
	testutil.Require(t, err)
	handler, err := strconv.Unquote(string(regexp.MustCompile(`"run:sh=.*"`).Find(guide)))
	testutil.Require(t, err)
	s := newSite(t, process.NewCluster(t))
	s.Start(1, process.Ours, "-allowed-signers-file="+s.path("allowed"), "-event-handler="+handler)
	// cat would swallow the last line if the shell read its commands one by one.
	s.write("script", "password=secret\nps -ww -o args= -p $$,$PPID\ncat\necho last")
	out := s.run(0, args("-all -payload-file=script sh"), ` +\| bash -c .*`, ` +\| last`)
	if strings.Contains(out, "secret") {
		t.Errorf("the process list shows the script:\n%s", out)
	}
}
