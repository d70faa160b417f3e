//go:build real

package playbook

import (
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const (
	trusted  = "lb1 web1 web2"
	upstream = "/etc/nginx/conf.d/upstream.conf"
	caches   = "/etc/memcached.servers"
	allList  = "/srv/all.conf"
	apiList  = "/srv/api.conf"
	// web3Requests counts the requests of visitors on web3. Checks have another path.
	web3Requests = "grep -c 'GET /?' /var/log/nginx/access.log || true"

	lockOutHeading = "## Lock a host out"
	restartHeading = "### If members cannot expect a key"
)

// balanceByHand lets nginx on lb1 balance three web servers. Only web3 responds with v2.
func balanceByHand(s *site) {
	const web, guide = "web1 web2 web3", "load-balancers.md"
	const login = `set -a; . /etc/environment
		[ ! -e /etc/serf/token ] || SERF_RPC_AUTH_FILE=/etc/serf/token
		`
	s.put(web, "/etc/nginx/sites-available/default", "server { listen 80; root /var/www/html; }")
	s.on(web, "cd /var/www/html; touch healthz; echo v1 >index.html")
	s.put("web3", "/var/www/html/index.html", "v2")
	s.put(web, "/etc/serf/web.json", s.block(guide, "## Announce a web server"))
	s.on("lb1 "+web, "touch /etc/environment; systemctl start nginx")
	s.on(web, login+"systemctl restart serf\n"+s.block(guide, "Then set the tags"))

	for _, path := range []string{"/etc/serf/render/nginx.tmpl", "/etc/serf/render/nginx.conf", "/etc/nginx/sites-available/default"} {
		s.put("lb1", path, s.block(guide, "`"+path+"`:"))
	}
	s.on("lb1", login+s.block(guide, "Delete any `upstream web`"))
	s.awaitListed("10.0.0.3 10.0.0.4 10.0.0.5")
	s.await("lb1", "curl -s 'http://lb1/?[1-9]' | grep v2")
}

// addLists makes web1 and web3 caches, and web3 the only server of api. lb1 lists the caches in a
// second file, and api in the file of nginx. web1 lists api outside /etc, in a file with only that
// service and in one with all services.
func addLists(s *site) {
	const api = `upstream api { {{range service "api"}}server {{.HostPort}};{{else}}server 224.0.0.0:1;{{end}} }`
	s.on("web1 web3", "sudo serf tags -set port_memcached=80")
	s.on("web3", "sudo serf tags -set port_api=80")
	for _, path := range []string{"/etc/serf/render/memcached.tmpl", "/etc/serf/render/memcached.conf"} {
		s.put("lb1", path, s.block("peer-lists.md", "`"+path+"`:"))
	}
	s.on("lb1", `cd /etc/serf/render; echo '`+api+`' >>nginx.tmpl; sed -i 's/-out=/-check=api=tcp &/' nginx.conf
		systemctl restart serf-render@nginx serf-render@memcached`)
	s.on("web1", `mkdir -p /srv; cd /etc/serf/render; echo '`+api+`' >api.tmpl
		echo ARGS=-template=$PWD/api.tmpl -check=api=tcp -out=`+apiList+` >api.conf
		echo '{{range services}}{{.Name}}{{range service .Name}} {{.HostPort}}{{end}};{{end}}' >all.tmpl
		echo ARGS=-template=$PWD/all.tmpl -check=http=tcp -check=api=tcp -out=`+allList+` >all.conf
		systemctl start serf-render@api serf-render@all`)
	s.await("lb1", "grep 10.0.0.3 "+caches+" && grep 10.0.0.5 "+caches+" && grep 'api.*10.0.0.5' "+upstream)
	s.await("web1", "grep 10.0.0.5 "+apiList+" && grep api "+allList)
}

// recoverFromBreakIn locks web3 out. Its agent and its server keep running, and no firewall blocks
// them.
func recoverFromBreakIn(s *site) {
	var key string
	s.keeps("web3", func() {
		s.losesNoRequest(func() { key = s.lockOutAsPrinted() })
	})
	s.wants(s.on("web2", "! serf keys -list -rpc-auth=old-token"), "Invalid authentication token")
	s.await("web2", "serf members -strict -rpc-auth=new-token")

	requests := s.on("web3", web3Requests)
	isLockedOut := func(keys ...string) {
		s.t.Helper()
		s.wants(s.on("web3", "! serf join lb1 web1 web2"), "decrypt")
		s.lacks(s.on("web3", "serf keys -list || true; cat /var/lib/serf/keyring.json"), keys...)
		s.lacks(s.on("lb1 web1", "sudo serf members")+s.on("web2", "serf members -rpc-auth=new-token"), "web3")
		s.lacks(s.on("lb1", "cat "+upstream+" "+caches)+s.on("web1", "cat "+apiList+" "+allList), "10.0.0.5")
		if now := s.on("web3", web3Requests); now != requests {
			s.t.Errorf("the requests of web3 have grown from %q to %q", requests, now)
		}
	}
	s.losesNoRequest(func() {
		isLockedOut(key)
		// While another server is missing, serf render would use web3 if it still knew that server.
		for _, host := range []string{"web3", "web1", "web2", "lb1"} {
			s.on(host, "systemctl restart serf 'serf-render@*'")
			s.awaitAlive("lb1", trusted)
			s.await("lb1", `test "$(sudo serf members -status=alive -tag port_http=80 | wc -l)" = 2`)
			s.awaitListed("10.0.0.3 10.0.0.4")
		}
	})
	// A snapshot that still had web3 would block this rotation.
	isLockedOut(key, s.rotateAsPrinted("lb1"))
}

// lockOutAsPrinted takes the steps of "Lock a host out", and returns the new key.
func (s *site) lockOutAsPrinted() (key string) {
	// The login on web2 gets the new token, and sudo passes it on.
	s.on("web2", `echo new-token >/etc/serf/token; systemctl reload serf
		echo SERF_RPC_AUTH=new-token >/etc/serf/token.env
		printf 'Defaults env_file=/etc/serf/token.env\nadmin ALL=NOPASSWD: ALL\n' >/etc/sudoers.d/admin`)
	s.keepsAgents(trusted, func() {
		s.local(`PATH=$REPO/bin:$PATH` + "\n" + s.block("keys.md", lockOutHeading))
		command, output, _ := strings.Cut(s.block("keys.md", "switch the cluster to the new key:"), "\n")
		got := s.local(strings.TrimPrefix(strings.TrimSpace(command), "$ "))
		testutil.WantEqual(s.t, "the output of the switch", directives(got), directives(output))
		s.local(s.block("keys.md", "Replace the key file on the trusted hosts"))
	})
	key = strings.TrimSpace(s.local("cat new.key"))
	s.wants(s.on("lb1", "sudo serf keys -list"), key+"  [3/3]")

	// A list keeps its last server unless the service is optional.
	s.on("lb1 web1", `sed -i 's/service "api"/& "optional"/' /etc/serf/render/*.tmpl`)
	s.on("web1", "sed -i s/-check=api=tcp// /etc/serf/render/all.conf")
	s.on("lb1 web1", "systemctl restart 'serf-render@*'")
	s.awaitListed("10.0.0.3 10.0.0.4")
	s.await("lb1", `test "$(cat `+caches+`)" = 10.0.0.3:80`)
	s.await("web1", "! grep 10.0.0.5 "+apiList+" "+allList)
	s.await("lb1", `test "$(curl -s 'http://lb1/?[1-20]' | sort -u)" = v1 && ! pgrep -f '^nginx: worker process is shutting'`)
	return key
}

// restartSection returns the procedure that restarts all agents with a new key.
func (s *site) restartSection() string {
	_, section, _ := strings.Cut(read(s.t, "docs/keys.md"), restartHeading)
	return section
}

// restartCommands returns the commands that stand within the sentences of that procedure.
func (s *site) restartCommands() (createKey, start, listMembers, listKeys string) {
	commands := regexp.MustCompile("`(serf keygen|sudo )[^`]*`").FindAllString(s.restartSection(), -1)
	if len(commands) != 4 {
		s.t.Fatalf("want the commands that create the key, start the agents, and list members and keys, got %q", commands)
	}
	for i, command := range commands {
		commands[i] = strings.Trim(command, "`")
	}
	return commands[0], commands[1], commands[2], commands[3]
}

// web1 and web2 run Debian's serf, with encrypt_key and with a keyring file. lb1 runs this program,
// and also has encrypt_key.
func TestGuideLocksAHostOutOfAMixedCluster(t *testing.T) {
	const all, debian = trusted + " web3", "web1 web2"
	s := newSite(t, strings.Fields(all)...)
	s.installProgram("lb1 web3")
	s.local("for host in " + debian + `; do scp /usr/bin/serf /lib/systemd/system/serf.service $host:; done`)
	s.on(debian, `cd ~admin; cp serf /usr/bin; cp serf.service /lib/systemd/system; systemctl daemon-reload
		mkdir /etc/serf /var/lib/serf`)
	oldKey := strings.TrimSpace(s.on("lb1", "serf keygen"))
	s.put(all, "/etc/serf/serf.json", `{"interface": "eth0", "retry_join": ["lb1"], "rejoin_after_leave": true,
		"snapshot_path": "/var/lib/serf/snapshot"}`)
	s.put("lb1 web1 web3", "/etc/serf/secret.json", `{"encrypt_key": "`+oldKey+`"}`)
	s.put("web2", "/etc/serf/secret.json", `{"keyring_file": "/var/lib/serf/ring"}`)
	s.put("web2", "/var/lib/serf/ring", `["`+oldKey+`"]`)
	s.on(all, "systemctl start serf")
	s.awaitAlive("lb1", all)

	s.wants(s.restartSection(), "do not write `keys.json`", "`encrypt_key`", "`snapshot_path`", `["NEW_KEY"]`)
	s.on("lb1", "rm /etc/serf/secret.json")
	s.put("lb1 web1", "/etc/serf/keys.json", s.block("keys.md", "write `/etc/serf/keys.json`"))
	s.wants(s.on("web1", "! timeout 60 serf agent -config-dir=/etc/serf"), "invalid keys: encrypt_key_file")
	s.on("web1", "rm /etc/serf/keys.json") // the caution is needed

	createKey, start, listMembers, listKeys := s.restartCommands()
	key := strings.TrimSpace(s.on("lb1", createKey+"; cat new.key"))
	s.on("lb1", s.block("keys.md", restartHeading))
	s.on(debian, "systemctl stop serf; rm /var/lib/serf/snapshot")
	s.put("web1", "/etc/serf/secret.json", `{"encrypt_key": "`+key+`"}`)
	s.put("web2", "/var/lib/serf/ring", `["`+key+`"]`)

	s.on(trusted, start)
	s.awaitAlive("lb1", trusted)
	s.wants(s.on("web3", "! serf join "+trusted), "decrypt")
	s.lacks(s.on(trusted, listMembers), "web3")
	s.await("lb1", listKeys+" | grep -F '"+key+"  [3/3]'")
	s.lacks(s.on("lb1", listKeys), oldKey)
}

// awaitListed waits until the file of nginx on lb1 has exactly these addresses.
func (s *site) awaitListed(addresses string) {
	s.t.Helper()
	s.await("lb1", `test "$(grep -o '10\.0\.0\.[0-9]*' `+upstream+` | sort | xargs)" = "`+addresses+`"`)
}
