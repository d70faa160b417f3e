package main

import (
	"fmt"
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

// Debian's package of HashiCorp Serf has the same name, and its agent rejects our configuration.
func TestAptDoesNotReplaceThePackageWithHashiCorpSerf(t *testing.T) {
	testutil.NeedPrograms(t, "apt-get", "dpkg-deb", "git")
	// With Dir in APT_CONFIG, apt reads neither the configuration nor the packages of this host.
	const script = `tree=$root/tree
		mkdir -p "$tree/etc" "$tree/usr/bin" "$tree/usr/lib/serf" "$tree/usr/share/doc/serf" "$tree/usr/share/man"
		cmd/serf/dist/deb/build "$tree" "$(cmd/serf/dist/version)" all "$root/serf.deb"
		cd "$root"
		mkdir -p etc/apt/apt.conf.d etc/apt/preferences.d repository var/lib/apt/lists/partial var/cache/apt/archives/partial
		printf 'Package: serf\nStatus: install ok installed\nArchitecture: all\nVersion: %s\n' \
			"$(dpkg-deb --field serf.deb Version)" >status
		for version in $offered; do
			printf 'Package: serf\nArchitecture: all\nVersion: %s\nFilename: serf.deb\nSize: 1\n\n' "$version"
		done >repository/Packages
		echo "deb [trusted=yes] file:$root/repository ./" >etc/apt/sources.list
		echo "Dir \"$root\"; Dir::State::status \"$root/status\";" >apt.conf
		export APT_CONFIG="$root/apt.conf"
		apt-get -qq update
		apt-get -s upgrade`
	for _, tt := range []struct {
		change, offered string
		replaced        bool
	}{
		{"true", "0.11.0-1 0.12.0-1", false},
		{"true", "1.0.0", true},
		{"git tag source/v1.0.0", "0.11.0-1 0.12.0-1 1.0.0~dev.20990102030405+gabcdef0", false},
	} {
		out := mustRunIn(t, newSmallCheckout(t), fmt.Sprintf("%s; root='%s' offered='%s'\n%s",
			tt.change, t.TempDir(), tt.offered, script))
		if strings.Contains(out, "Inst serf") != tt.replaced {
			t.Errorf("after %q, with %s on offer: want replaced = %t, got:\n%s", tt.change, tt.offered, tt.replaced, out)
		}
	}
}
