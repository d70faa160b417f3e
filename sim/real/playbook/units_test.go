//go:build real

package playbook

import (
	"regexp"
	"strings"
	"testing"
)

func TestUnitIsEnabledAlwaysAndStartedOnce(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const sleeps = "ExecStart=/bin/sleep infinity"
	listed := unit(sleeps)
	_, onlyFile, _ := strings.Cut(listed, "\n")
	s.step("it crashes after its first start", func(s *site) {
		s.write("host_vars/web1.yml", unit("ExecStart=/bin/sleep never"))
		s.keeps("web1", func() { s.wants(s.play("--check"), "enable a.service", "start a.service") })
		s.fails("", "a.service crashes after starting")
	})
	s.step("it is corrected", func(s *site) {
		s.write("host_vars/web1.yml", listed)
		s.lacks(s.play(""), "is not running")
		s.on("web1", "systemctl is-enabled a; systemctl is-active a")
	})
	s.step("it is stopped and disabled", func(s *site) {
		s.on("web1", "systemctl disable --now a")
		s.wants(s.play(""), "a.service is not running")
		s.on("web1", "systemctl is-enabled a; ! systemctl is-active a")
		s.on("web1", "systemctl start a")
	})
	s.step("a new unit stops it", func(s *site) {
		s.put("web1", "/etc/systemd/system/b.service", "[Unit]\nConflicts=a.service\n[Service]\n"+sleeps+"\n[Install]\nWantedBy=multi-user.target")
		s.write("host_vars/web1.yml", "serf_units: [a.service, b.service]\n"+onlyFile)
		s.fails("", "a.service was running before the change")
		s.on("web1", "systemctl disable b; systemctl start a")
		s.write("host_vars/web1.yml", listed)
		s.play("")
	})
	s.step("it leaves the list", func(s *site) {
		s.write("host_vars/web1.yml", onlyFile)
		s.wants(s.play(""), "a.service was removed from serf_units")
		s.on("web1", "systemctl is-enabled a; systemctl is-active a")
	})
	s.step("its file leaves serf_files", func(s *site) {
		s.local("rm host_vars/web1.yml")
		s.rejects("", "its unit is in use", "sudo systemctl disable --now a.service")
		s.on("web1", "systemctl disable --now a.service")
		s.lacks(s.play(""), "NOTE")
		s.on("web1", "test ! -e /etc/systemd/system/a.service")
	})
	s.step("it is masked", func(s *site) {
		s.on("web1", "systemctl mask nginx")
		s.write("host_vars/web1.yml", "serf_units: [nginx.service]")
		s.rejects("", "nginx.service in serf_units is masked")
	})
}

func TestNoteForAChangedSocketWorks(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const web = "web1 web2"
	const service = `[Service]
ExecStart=/usr/bin/node -e "require('http').createServer((q, r) => r.end('served')).listen({fd: 3})"`
	s.put("web1", "/etc/systemd/system/b.service", service)
	s.put("web2", "/etc/systemd/system/b.service", "[Unit]\nRequires=a.socket\n"+service)
	s.write("a.socket", "[Socket]\nListenStream=127.0.0.1:8000\nService=b.service\n[Install]\nWantedBy=sockets.target\n")
	for host := range strings.FieldsSeq(web) {
		s.write("host_vars/"+host+".yml", "serf_units: [a.socket]\n"+
			file("dest: /etc/systemd/system/a.socket, owner: root, mode: '0644', src: a.socket"))
	}
	s.play("")
	s.on(web, "curl -sS -m 60 127.0.0.1:8000 | grep served")

	s.editFile("a.socket", "127.0.0.1:8000", "8000")
	output := s.play("")
	s.lacks(output, "release the wanted version again")
	s.on(web, regexp.MustCompile(`sudo systemctl stop a\.socket[^"]*`).FindString(output))
	const serves = "curl -sS -m 60 $(hostname):8000 | grep served"
	s.on(web, serves+"; systemctl restart b; "+serves)
}

func TestHarmlessMistakesDoNotStopARun(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.write("host_vars/web1.yml", `
serf_settings: {event_handlers: ["user:a=sudo -u admin /usr/lib/serf/install-archive http"]}
serf_files:
  - {dest: /etc/sudoers.d/serf.conf, owner: root, mode: "0440", content: "_serf ALL=(admin) NOPASSWD: /bin/true\n"}
  - dest: /etc/serf/apps/http.conf
    owner: admin
    mode: "0600"
    content: "ARCHIVE=file:///{version}\nFILE=a\nFOLDER=/srv\nUNIT=later\n"`)
	s.wants(s.play(""), "sudo ignores /etc/sudoers.d/serf.conf", "until later.service (UNIT in")

	s.on("web2", "echo , >>/etc/serf/serf.json")
	s.wants(s.play(""), "write /etc/serf/serf.json")
	s.on("web2", "serf agent -validate -config-dir=/etc/serf")
}
