package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestChangelogHasMaintainerAsWritten(t *testing.T) {
	testutil.NeedPrograms(t, "dpkg-deb", "git")
	dir := newSmallCheckout(t)
	const script = `mkdir -p "$0/etc" "$0/usr/bin" "$0/usr/lib/serf" "$0/usr/share/doc/serf" "$0/usr/share/man"
		cmd/serf/dist/deb/build "$0" 1.0.0 all "$0.deb"
		gzip -dc "$0/usr/share/doc/serf/changelog.gz"`
	for _, name := range []string{"R&D", "CI/CD", `CORP\build`, "UPDATE Team"} {
		cmd := exec.Command("sh", "-ec", script, t.TempDir()+"/tree")
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "DEBFULLNAME="+name, "DEBEMAIL=ops@example.com")
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), " -- "+name+" <ops@example.com>  ") {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

func TestPackageIsReadableDespiteAStrictUmask(t *testing.T) {
	testutil.NeedPrograms(t, "dpkg-deb", "git")
	const script = `umask 077
		mkdir -p "$0/etc" "$0/usr/bin" "$0/usr/lib/serf" "$0/usr/share/doc/serf" "$0/usr/share/man"
		cmd/serf/dist/deb/build "$0" 1.0.0 all "$0.deb" >/dev/null
		find "$0" ! -perm -044`
	cmd := exec.Command("sh", "-ec", script, t.TempDir()+"/tree")
	cmd.Dir = newSmallCheckout(t)
	cmd.Env = append(os.Environ(), "DEBFULLNAME=Ops", "DEBEMAIL=ops@example.com")
	if out, err := cmd.Output(); err != nil || len(out) > 0 {
		t.Errorf("error %v; only root can read:\n%s", err, out)
	}
}
