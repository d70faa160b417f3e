//go:build real

package playbook

import "testing"

// lastRelease is the commit from which an upgrade must work.
const lastRelease = "de4735e3"

// useCommit takes the playbook and the package of a commit, which it builds in the folder old. The
// present package becomes new.deb.
func (s *site) useCommit(commit string) {
	s.t.Helper()
	// The variables of an outer make are not meant for this build.
	s.local(`git clone -qsn "$REPO" old; git -C old checkout -q ` + commit + `; MAKEFLAGS= make -C old deb
		mv bin/*.deb new.deb; cp old/bin/serf_*.deb bin/serf_1_amd64.deb; ln -sfn old/cmd cmd`)
}

func TestSiteOfTheLastReleaseIsUpgraded(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.step("set up with that release", func(s *site) {
		s.useCommit(lastRelease)
		s.setUpExample("")
		s.local("cp old/bin/serf bin")
		s.releaseFirstVersion()
	})
	s.step("upgrade under traffic, after a rotation", func(s *site) {
		s.rotate("lb1") // which leaves the key files outdated
		s.local(`ln -sfn "$REPO/cmd" cmd; cp new.deb bin/*.deb; cp "$REPO/bin/serf" bin`)
		s.keepsUnits("lb1 web1 web2", func() {
			s.losesNoRequest(func() { s.wants(s.play(""), "upgrade serf", "restart the agent") })
		})
	})
	s.step("release and roll back", (*site).releaseAndRollBack)
	s.step("a key file is new", func(s *site) {
		s.on("web1", "cp /etc/serf/gossip.key /saved.key; serf keygen >/etc/serf/gossip.key")
		s.rejects("", "web1: /etc/serf/gossip.key has a new key")
		s.on("web1", "cp /saved.key /etc/serf/gossip.key")
	})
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
