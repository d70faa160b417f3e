//go:build real

package playbook

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// web3 keeps its agent and its server running throughout. lb2 is down during the lock-out, and
// rejoins web3 when it is back.
func TestGuideLocksOutARunningServer(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2", "web3", "lb2")
	const web3 = "10.0.0.5"
	var newKey string
	s.step("set up", func(s *site) {
		s.describeExample()
		s.edit("web2:", "web2:\n        web3:")
		s.edit("lb1:\n", "lb1:\n        lb2:\n")
		s.edit("10.0.0.3]", web3+"]")
		s.local(s.setUpCommands())
		s.releaseFirstVersion()
		s.await("lb1", "grep "+web3+" "+siteFile)
		s.await("lb2", "grep "+web3+" "+siteFile)
		s.on("lb1", "serf values -set db=good")
	})
	s.step("lock out", func(s *site) {
		s.on("lb2", "ip link set eth0 down; systemctl stop serf-render@nginx serf")
		s.write("host_vars/lb2.yml", "ansible_port: 23") // without the connection that Ansible has kept
		s.await("lb1", "serf members -status=failed | grep lb2")
		s.edit("\n        web3:", "")
		s.edit(web3+"]", "10.0.0.3]")
		newKey = s.lockOutWithPlaybook(web3)
	})
	s.step("the host that was down rejoins the excluded one", func(s *site) {
		s.on("lb2", "ip link set eth0 up; systemctl start serf serf-render@nginx")
		s.local("rm -r host_vars")
		s.await("web3", "serf members -status=alive | grep lb2")
		s.on("web3", "for name in lb1 web1 web2; do serf force-leave -prune $name; done")
		s.await("web3", "serf event poison && serf values -set db=bad")
		s.await("lb2", "grep -a bad /var/lib/serf/snapshot.values")
	})
	s.step("the next run resets it", func(s *site) {
		s.on("lb1", "systemd-run --unit=events serf monitor -log-level=debug")
		s.keeps(trusted, func() { s.wants(s.play(""), "the host missed a lock-out") })
		s.wantsMembers(4)
		s.wants(s.on("lb2", "cat /etc/serf/gossip.key"), newKey)
		for host := range strings.FieldsSeq(trusted + " lb2") {
			values := s.on(host, "serf values; serf values -history")
			s.wants(values, "good")
			s.lacks(values, "bad")
			s.lacks(s.on(host, "serf members"), "web3")
		}
		s.on("lb1", "serf event control")
		s.await("lb1", "journalctl -u events | grep control")
		s.lacks(s.on("lb1", "journalctl -u events"), "poison")
		s.await("lb2", "! grep "+web3+" "+siteFile+" && grep 10.0.0.4 "+siteFile)
		s.wantsPage("lb2", "v1")
	})
}

// The full disk is that of lb1, which also runs the switch.
func TestLockOutFinishesDespiteAFullDisk(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const dirs = "for dir in /etc/serf /var/lib/serf; do "
	s.play("")
	oldKey := s.on("lb1", "cat /etc/serf/gossip.key")
	s.on("lb1", "systemctl stop serf; "+dirs+`cp -a $dir $dir.copy; mount -t tmpfs -o size=4m none $dir; cp -aT $dir.copy $dir; done
		systemctl start serf`)
	s.awaitAlive("lb1", "lb1 web1 web2")
	s.on("lb1", dirs+"! cat /dev/zero >$dir/filler; done")
	s.edit("\n    web2:", "")

	s.fails("-e serf_lock_out=web2", "Locked out and removed: web2", "has not stored the new key", "without serf_lock_out")
	newKey := s.on("web1", "cat /etc/serf/gossip.key")
	s.lacks(newKey, oldKey)
	s.wants(s.on("lb1", "serf keys -list"), strings.TrimSpace(newKey)+"  [2/2]")
	s.lacks(s.on("lb1 web1", "serf members"), "web2")

	s.on("lb1", dirs+"rm $dir/filler; mount -o remount,size=2g $dir; done") // doctor wants some room
	s.await("lb1", "grep -F "+strings.TrimSpace(newKey)+" /var/lib/serf/keyring.json")
	s.play("")
	s.on("lb1", "systemctl restart serf")
	s.awaitAlive("lb1", "lb1 web1")
	s.wants(s.on("lb1", "serf keys -list"), strings.TrimSpace(newKey)+"  [2/2]")
	s.wants(s.on("web2", "! serf join lb1 web1"), "decrypt")
}

// lockOutWithPlaybook runs the guide's command for web3, which has the address, and returns the new
// key.
func (s *site) lockOutWithPlaybook(address string) (newKey string) {
	oldKey := strings.TrimSpace(s.on("lb1", "cat /etc/serf/gossip.key"))
	s.startCapture("web3")
	s.on("web3", `serf keys -list -force || true; serf join lb1
		systemd-run --unit=lister sh -c 'while sleep 1; do serf keys -list -force; done'`)
	s.put("lb1", "/root/watch-list", "while grep -q "+address+" "+siteFile+"; do sleep 0.1; done; date +%s.%N >/root/dropped")
	s.on("lb1", "systemd-run sh /root/watch-list")

	command := strings.TrimSpace(s.block("ansible.md", "## Lock a host out")) + " --limit '!lb2' -vvv"
	s.keepsAgents(trusted+" web3", func() {
		s.keepsUnits(trusted+" web3", func() {
			s.losesNoRequest(func() { s.wants(s.local(command), "Locked out and removed: lb2, web3") })
		})
	})
	newKey = strings.TrimSpace(s.on("lb1", "cat /etc/serf/gossip.key"))
	s.wants(s.on("lb1", "serf keys -list"), newKey+"  [3/3]")
	s.lacks(s.on("lb1", "serf keys -list"), oldKey)
	s.lacks(s.on(trusted, "serf members; journalctl -u serf | grep EventMemberFailed | grep -v -e lb2 -e web3 || true"),
		"web3", "EventMemberFailed")

	// The first host of the inventory runs the switch.
	switched := s.timeOn("lb1", "journalctl -u serf -o short-unix | grep 'switched to a new encryption key'")
	delay := s.timeOn("lb1", "cat /root/dropped").Sub(switched)
	s.t.Logf("web3 was off the list %v after the switch", delay.Round(time.Millisecond))
	// The journal has the time at which it read the line, which can be after a quick removal.
	if delay < -time.Second || delay > 10*time.Second {
		s.t.Error("want it off the list within 10 s")
	}

	s.wants(s.on("web3", "! serf join "+trusted), "decrypt")
	s.on("web3", "systemctl stop lister")
	s.wantsKeyUnseen(s.endCapture("web3"), oldKey, newKey)
	s.wantsSecret(newKey)
	return newKey
}

// timeOn runs a script whose output begins with a Unix time.
func (s *site) timeOn(host, script string) time.Time {
	s.t.Helper()
	seconds, err := strconv.ParseFloat(strings.Fields(s.on(host, script))[0], 64)
	s.must(err)
	return time.UnixMilli(int64(seconds * 1000))
}

// keepsAgents requires that an action restarts no agent.
func (s *site) keepsAgents(hosts string, action func()) {
	s.t.Helper()
	const state = "hostname; systemctl show -p InvocationID serf"
	before := s.on(hosts, state)
	action()
	if after := s.on(hosts, state); after != before {
		s.t.Errorf("the agents have changed from\n%s\nto\n%s", before, after)
	}
}
