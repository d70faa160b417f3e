//go:build real

package playbook

import (
	"regexp"
	"testing"
)

// firstRelease is the first released commit that has the playbook. Its package has no
// "install-archive --check", and its playbook no serf_units.
const firstRelease = "8861679a"

// firstExample is the first released commit that has the example.
const firstExample = "f7ba96fd"

// useCommit takes the playbook and the package of a commit, which it builds in the folder old. The
// present package becomes new.deb.
func (s *site) useCommit(commit string) {
	s.t.Helper()
	// The variables of an outer make are not meant for this build.
	s.local(`git clone -qsn "$REPO" old; git -C old checkout -q ` + commit + `; MAKEFLAGS= make -C old deb
		mv bin/*.deb new.deb; cp old/bin/serf_*.deb bin/serf_1_amd64.deb; ln -sfn old/cmd cmd`)
}

func TestSiteOfTheFirstExampleIsUpgraded(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.step("set up with that release", func(s *site) {
		s.useCommit(firstExample)
		s.setUpExample("")
		s.local("cp old/bin/serf bin")
		s.releaseFirstVersion()
	})
	s.step("upgrade under traffic", func(s *site) {
		s.local(`ln -sfn "$REPO/cmd" cmd; cp new.deb bin/*.deb; cp "$REPO/bin/serf" bin`)
		s.keepsUnits("lb1 web1 web2", func() {
			s.losesNoRequest(func() { s.wants(s.play(""), "upgrade serf", "restart the agent") })
		})
	})
	s.step("release and roll back", (*site).releaseAndRollBack)
	s.step("FOLDER changes without the unit", func(s *site) {
		s.edit("FOLDER=/srv", "FOLDER=/srv/shop")
		s.play("")
		s.losesNoRequest(func() {
			output, _ := s.release("v2")
			s.wants(output, "Failed to release v2", "shop runs /srv/current", "installs to /srv/shop/current")
		})
		s.local("sed -i s,/srv/current,/srv/shop/current, shop.service")
		s.play("")
		s.mustRelease("v2")
		s.wantsPage("lb1", "v2")
	})
}

func TestSiteOfTheFirstReleaseIsUpgraded(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const all = "lb1 web1 web2"
	s.step("set up with that release", func(s *site) {
		s.useCommit(firstRelease)
		guide := s.local("cat old/docs/ansible.md")
		s.setUpStaticSite(regexp.MustCompile("(?s)## With web servers.*?```yaml\n(.*?)```").FindStringSubmatch(guide)[1])
		s.local(`ln -sfn "$REPO/cmd" cmd`)
	})
	s.step("the new playbook keeps the old package", func(s *site) {
		s.keeps(all, func() { s.lacks(s.play(""), "changed: ") })
	})
	s.step("upgrade under traffic", func(s *site) {
		s.local("cp new.deb bin/*.deb")
		s.keepsUnits(all, func() {
			s.losesNoRequest(func() { s.wants(s.play(""), "upgrade serf", "restart the agent") })
		})
		s.on("web1 web2", "/usr/lib/serf/install-archive --check /etc/serf/apps/http.conf")
	})
	s.step("release and roll back", func(s *site) {
		s.losesNoRequest(func() { s.on("lb1", release+"v2") })
		s.wantsPage("lb1", "v2")
		s.losesNoRequest(func() { s.wants(s.on("lb1", release+"v1"), "roll back from v2 to v1") })
		s.wantsPage("lb1", "v1")
	})
	s.step("list the running units, with the old package", func(s *site) {
		s.local("cp old/bin/serf_*.deb bin/*.deb")
		s.write("host_vars/lb1.yml", "serf_units: [nginx.service, serf-render@nginx.service]")
		s.write("group_vars/web.yml", "serf_units: [nginx.service]")
		s.keepsUnits(all, func() { s.losesNoRequest(func() { s.lacks(s.play(""), "NOTE", "does not run") }) })
	})
}
