//go:build real

package main

import (
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"serf/sim/testutil"
)

// TestArchiveRunsForNewUser follows the README of the archive, in a network of its own.
func TestArchiveRunsForNewUser(t *testing.T) {
	archive := built(t, "dist/serf_*_linux_"+runtime.GOARCH+".tar.gz")
	sums := exec.Command("sha256sum", "--check", "SHA256SUMS")
	sums.Dir = filepath.Dir(archive)
	run(t, sums)

	home := t.TempDir()
	const script = `
		ip link set lo up
		chown 65533 "$HOME"
		chmod 755 "$HOME" "$HOME/.."
		exec timeout 60 setpriv --reuid=65533 --regid=65533 --clear-groups sh -ec '
			tar -xz
			cd serf_*
			grep "^\./serf agent" README.md >start
			. ./start
			until ./serf members | grep -q "^two .*alive"; do sleep 0.1; done
			test -s man/man1/serf-agent.1; test -s man/man7/serf-handlers.7
			grep -q "Apache License" LICENSE; grep -q "urfave/cli" LICENSE
			bash -ec ". completions/serf.bash"
			test "$(wc -l <start)" = 2
			moved=$HOME/.local/share/doc/serf/counters.md
			install -D /dev/null "$moved"
			PREFIX=$HOME/.local ./install.sh
			test ! -e "$moved"
			serf=$HOME/.local/bin/serf
			$serf agent -node=three -bind=127.0.0.3:7948 -rpc-addr=127.0.0.3 -join=127.0.0.1:7946 -event-handler="query:hello=echo hi" &
			until $serf members | grep -q "^three .*alive"; do sleep 0.1; done
			$serf run -node=three hello | grep -q "^ok .* hi$"
		'`
	cmd := exec.Command("sh", "-ec", `exec unshare --net --pid --fork --kill-child sh -ec "$0" <"$1"`, script, archive)
	cmd.Dir = home
	cmd.Env = []string{"HOME=" + home, "PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	run(t, cmd)

	pages, _ := filepath.Glob(home + "/serf_*/docs/*.md") // the patterns are valid
	below, _ := filepath.Glob(home + "/serf_*/docs/*/*.md")
	pages = append(pages, below...)
	readme, _ := filepath.Glob(home + "/serf_*/README.md")
	if len(pages) == 0 || len(readme) != 1 {
		t.Fatalf("got the pages %v and %v, want a README and a manual", readme, pages)
	}
	for _, page := range append(pages, readme...) {
		testutil.CheckLinks(t, page)
	}
}
