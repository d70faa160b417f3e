//go:build real

package dist

import "testing"

func TestRenderUnit(t *testing.T) {
	t.Parallel()
	const status = "systemctl show --property=StatusText serf-render@web | grep "
	const pid = "systemctl show --property=MainPID --value serf-render@web"
	h := newHost(t)
	h.run("dpkg --purge serf; " + install)
	h.run(`cd /etc/serf/render; cp /usr/share/serf/render/nginx.tmpl web.tmpl
		cat >web.conf <<-END
			ARGS="-template=/etc/serf/render/web.tmpl -check=http=none
			  -out=/root/web -reload='cd /root && cp web loaded/web'"
		END
		sed -i 's/$/\r/' web.conf # as saved on Windows
		cat >hosts.conf <<-END
			ARGS=-template=/usr/share/serf/render/hosts.tmpl -out=/root/hosts -reload='cp /root/hosts /root/copy'
		END
		echo ARGS=-template=/etc/serf/render/web.tmpl -out=/root/bad >bad.conf
		man serf-render | grep pid-file`)

	// A mistake fails the start. An absent agent does not.
	h.run("! systemctl start serf-render@bad")
	h.waitFor("journalctl --identifier=serf-render | grep 'has no -check'")
	h.run("systemctl enable --now serf-render@web; systemctl start serf-render@hosts")
	h.waitFor(status + "'cannot get the members'")
	h.configure(`{"tags": {"port_http": "80"}}`)
	h.waitFor(status + "'cannot reload'")
	h.run("mkdir /root/loaded; echo '# edited' >>/etc/serf/render/web.tmpl; systemctl reload serf-render@web")
	h.waitFor("cd /root; grep 10.0.0.1:80 loaded/web; grep edited loaded/web; grep 10.0.0.1 copy")
	h.waitFor(status + "'keeping /root/web (http: 1)'")

	before := h.run(pid)
	h.wants(h.run("systemctl stop serf serf-render@hosts; "+pid), before)

	// An upgrade restarts only the instances that run. One that never ran does not fail it.
	h.run(install + "; systemctl is-active serf-render@web; ! systemctl is-active serf-render@hosts")
	if h.run(pid) == before {
		t.Error("the upgrade has not restarted the instance")
	}
	h.wants(h.run("echo '{{' >>/etc/serf/render/web.tmpl; ! "+install), "no longer kept current (see above): serf-render@web.service\n")
	h.run("sed -i '$d' /etc/serf/render/web.tmpl; dpkg --configure serf")
	h.waitFor("systemctl is-active serf-render@web")

	h.run("dpkg --purge serf; grep 10.0.0.1:80 /root/web; ! pgrep -x serf")
	h.run(`test -z "$(find /etc/systemd -name 'serf-render*')"; test ! -e /usr/share/serf`)
}
