//go:build real

package playbook

import "testing"

func TestClusterOwnsTheKey(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2", "web3")
	s.play("")
	s.step("a host has missed a rotation", func(s *site) {
		s.on("web2", "systemctl stop serf")
		key := s.rotate("lb1")
		s.on("web2", "systemctl start serf")
		const onlyOldKey = "lb1: {ansible_port: 23}\n    web1: {ansible_port: 23}\n    web3:"
		s.edit("lb1:\n    web1:", onlyOldKey)
		s.rejects("--limit web2,web3", "lb1, web1 may have a newer key")
		s.edit(onlyOldKey, "lb1:\n    web1:")
		s.wants(s.play("-vvv"), "the host missed a rotation")
		s.wantsMembers(3)
		s.wants(s.on("web2", "cat /var/lib/serf/keyring.json"), key)
		s.wantsSecret(key)
	})
	s.step("most hosts run with the old key", func(s *site) {
		s.on("lb1 web1", "systemctl stop serf")
		key := s.rotate("web2")
		s.write("host_vars/web2.yml", "ansible_port: 23")
		s.edit("10.0.0.3]", "10.0.0.3, 10.0.0.4]")
		s.fails("--limit lb1,web1", "another encryption key")
		s.local("rm -r host_vars")
		s.await("lb1", "serf members -status=alive | grep web1")
		s.rejects("", "Cannot tell which key is right", "lb1, web1; web2")
		s.on("lb1 web1", "systemctl stop serf; rm /var/lib/serf/keyring.json /etc/serf/gossip.key")
		s.play("")
		s.wants(s.on("lb1", "serf keys -list"), key)
	})
	s.step("an inventory has only a new host", func(s *site) {
		const hosts = "lb1:\n    web1:\n    web2:"
		s.edit(hosts, "web3:")
		s.rejects("", "list all hosts in the cluster")
		s.edit("web3:", hosts+"\n    web3:")
	})
	s.step("the hosts outside the limit cannot be evaluated", func(s *site) {
		s.write("host_vars/lb1.yml", "ansible_port: '{{ typo }}'")
		s.write("host_vars/web1.yml", "ansible_port: 23")
		s.write("host_vars/web2.yml", "ansible_port: 23")
		s.rejects("--limit web3", "lb1, web1, web2 cannot be inspected")
		s.local("rm -r host_vars")
	})
	s.step("a seed outside the limit is dead", func(s *site) {
		s.on("web1", "ip link set eth0 down")
		s.edit("web1:", "web1: {ansible_port: 23}") // without the connection that Ansible has kept
		s.await("lb1", "serf members -status=failed | grep web1")
		s.play("--limit '!web1'")
		s.wantsMembers(3)
		s.on("web1", "ip link set eth0 up")
		s.edit(" {ansible_port: 23}", "")
	})
	const all = "lb1 web1 web2 web3"
	s.step("all agents are stopped", func(s *site) {
		key := s.on("lb1", "cat /etc/serf/gossip.key")
		s.on(all, "systemctl stop serf")
		s.on("web3", "dpkg --purge serf")
		s.play("")
		s.wantsMembers(4)
		s.wants(s.on("web3", "cat /etc/serf/gossip.key"), key)
	})
	s.step("all key files are lost", func(s *site) {
		s.on(all, "rm /var/lib/serf/keyring.json /etc/serf/gossip.key")
		s.rejects("", "the cluster is not new")
	})
}
