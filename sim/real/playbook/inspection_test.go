//go:build real

package playbook

import (
	"strconv"
	"strings"
	"testing"
)

const secret = "a-secret-in-a-file"

// file returns the variable serf_files with one entry.
func file(fields string) string { return "serf_files: [{" + fields + "}]" }

// unit returns the variables for a.service, whose section [Service] has these lines.
func unit(lines string) string {
	text := "[Service]\n" + lines + "\n[Install]\nWantedBy=multi-user.target\n"
	return "serf_units: [a.service]\n" +
		file("dest: /etc/systemd/system/a.service, owner: root, mode: '0644', content: "+strconv.Quote(text))
}

// Each run gives two hosts a different mistake, and lb1 none.
func TestInspectionRejectsWrongValues(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.local(`dpkg-deb -R bin/*.deb arm; sed -i 's/^Architecture:.*/Architecture: s390x/' arm/DEBIAN/control; dpkg-deb -Znone -b arm`)
	const rest = "owner: root, mode: '0600', content: " + secret
	const dropIn = "/etc/systemd/system/serf.service.d/root"
	for _, pair := range [][2]struct{ variables, message string }{
		{{"serf_network: 0.0.0.0/0", "matches several interfaces: docker0, eth0"}, {"serf_network: 172.17.0.0/16", "is not on the route to the seed"}},
		{{"serf_network: 10.0.0.0", "is not a network"}, {"serf_network: 10.9.0.0/24", "has no address in"}},
		{{"serf_seeds: []", "serf_seeds is required"}, {"serf_seeds: 10.0.0.2", "must be a list"}},
		{{"serf_seeds: [lb1]", "is not an IP address"}, {"serf_package: none.deb", "matches 0 files"}},
		{{"serf_package: inventory.yml", "is not a package"}, {"serf_package: arm.deb", "is for s390x"}},
		{{"serf_tag: {a: b}", "serf_tag is unknown"}, {"serf_tags: {a: 010}", "in quotes"}},
		{{"serf_tags: {port_http: http}", "must be a port"}, {"serf_tags: {a: " + strings.Repeat("x", 600) + "}", "512"}},
		{{"serf_settings: {log_levl: info}", "log_levl"}, {"serf_settings: {Encrypt_Key: " + secret + "}", "Remove 'encrypt_key'"}},
		{{"serf_settings: {tags: {a: b}}", "to serf_tags"}, {"serf_settings: {rpc_anonymous: read}", "lock the playbook out"}},
		{{file("dest: /a, content: " + secret), "needs dest, owner, mode"}, {file("dest: /a, owner: root, mode: 644, content: a"), "octal number"}},
		{{file("dest: /a, group: nope, " + rest), "'nope' does not exist"}, {file("dest: /a, owner: root, mode: '0644', src: none"), "src is not a file"}},
		{{file("dest: /etc/serf/gossip.key, " + rest), "manages this path"}, {file("dest: /usr/bin/serf, " + rest), "belongs to the package"}},
		{{file("dest: /etc/sudoers.d/a, " + rest), "syntax error"}, {file("dest: /etc, " + rest), "a directory or a link"}},
		{{file("dest: /a, "+rest) + "\nserf_settings: {rpc_auth_file: /a}", "permission denied"}, {file("dest: /a, "+rest) + "\nserf_settings: {event_handlers: [/a]}", "cannot be run"}},
		{{file("dest: " + dropIn + ".conf, " + rest), "would ignore line 1"}, {file("dest: " + dropIn + ", " + rest), "Its name must end in .conf"}},
		{{"serf_settings: {event_handlers: [/usr/lib/serf/install-archive http]}", "needs /etc/serf/apps/http.conf"}},
		{{"serf_units: [shop]", "not the full name"}, {"serf_units: [shop.service]", "shop.service in serf_units would be missing"}},
		{{"serf_units: [sshd.service]", "Write ssh.service"}, {"serf_units: [serf-render@ngnix.service]", "needs /etc/serf/render/ngnix.conf"}},
		{{unit("ExecStart=/bin/true\nEnviroment=" + secret), "reject line 3"}, {unit("ExecStart=/usr/bin/nodde"), "needs /usr/bin/nodde"}},
		{{unit("User=root"), "would reject a.service"}, {unit("ExecStart=/bin/true\n[Unit]\nRequires=b.service"), "requires b.service"}},
		{{"serf_units: [systemd-reboot.service]", "cannot be enabled"}, {strings.Replace(unit("ExecStart=/bin/true"), "multi-user", "multiuser", 1), "multiuser.target does not exist"}},
		{{unit("ExecStart=/bin/true\nUser=nope"), "User=nope, which does not exist on the host"}},
		{{"serf_tags: {a: '{{ range service }}'}", "needs src"}},
		{{"ansible_host: lb1", "lb1, web1 point to the same host"}},
		{{"serf_tags: {a: '{{ typo }}'}", "is undefined"}, {file("dest: '{{ other }}', " + rest), "cannot evaluate"}},
		{{"serf_settings: {node_name: lb1}", "lb1, web1 would have the same name"}},
		{{"serf_seeds: [10.0.0.2, 10.0.0.33]", "10.0.0.33 in serf_seeds"}},
	} {
		s.write("host_vars/web1.yml", pair[0].variables)
		s.write("host_vars/web2.yml", pair[1].variables)
		s.rejects("--diff -v", pair[0].message, pair[1].message)
	}
	s.wantsSecret(secret)
}

func TestInspectionRejectsUnsuitableHosts(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.keeps("lb1 web1 web2", func() { s.wants(s.play("--check --diff"), "install serf", "changed=1") })
	s.rejects("--limit web2", "no agent to join")

	s.on("web2", "mv /etc/os-release /root; echo ID=fedora >/etc/os-release")
	s.rejects("", "needs Debian or Ubuntu, but this host runs fedora")
	s.on("web2", "echo ID=ubuntu >/etc/os-release; mkdir /etc/serf; echo {} >/etc/serf/mine.json")
	s.rejects("", "web2: The agent was set up by other means")
	s.rejects("--limit lb1,web1", "web2: The agent was set up by other means")
	s.on("web2", "rm -r /etc/serf")

	s.edit("web2:", "web2: {ansible_port: 23}")
	s.rejects("", "Connection refused")
	s.rejects("--limit lb1,web1", "No key was found, but web2 cannot be inspected")

	s.edit("serf:", "sref:")
	s.rejects("", "No host in this run is in the group")
	s.rejects("--limit web1", "No host in this run is in the group")
}
