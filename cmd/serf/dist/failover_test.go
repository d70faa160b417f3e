//go:build real

package dist

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const (
	primary = "10.0.0.5"
	standby = "10.0.0.6"
)

// databaseSite has PostgreSQL on db1, its standby on db2, and an application with a connection pool
// on web1 and web2. The one on web1 connects through nginx, and the one on web2 follows the values.
type databaseSite struct {
	t                    *testing.T
	db1, db2, web1, web2 *host
}

// The steps share one site, because its start takes most of the time.
func TestFailoverRecipesWorkAsPrinted(t *testing.T) {
	t.Parallel()
	s := newDatabaseSite(t)
	s.db2.follow("Fail a database over")
	s.web1.follow("Connect through nginx")
	s.web2.follow("Make an application follow a value")
	s.awaitReport("Applied by: web1, web2")
	s.awaitDatabase("POST", primary)

	s.db2.run("serf values -set motd=hello; " + printed(t, "values.md", "serf values -strict -format=json"))
	s.switchWhileARenderIsStopped()
	s.restoreOneValue()
	s.db2.transcript(printed(t, "values.md", "$ sudo serf values -applied -undo"))
	s.awaitDatabase("POST", primary)
	s.failOverFromADeadHost()
	s.correctATypo()
}

// switchWhileARenderIsStopped moves the applications to the standby while the primary runs, so that
// nothing but the recipes can close the connections of their pools.
func (s *databaseSite) switchWhileARenderIsStopped() {
	s.web2.run("systemd-run --quiet --unit=slow curl -fsS -o /root/slow 127.0.0.1:8000/slow")
	s.web2.waitFor("test -e /tmp/slow")
	s.web1.run("systemctl stop serf-render@db")
	s.db2.wants(s.db2.run("serf values -applied -wait=0 -set db.host="+standby+" -set db.port=5432 || echo exit $?"), "exit 3")
	s.awaitReport("Applied by: web2")
	s.web2.run("rm /tmp/slow")
	s.web2.waitFor("grep -Fx " + primary + " /root/slow") // the reload has not dropped the request

	s.awaitReport("Not applied by web1: .*serf render has exited or is frozen")
	s.db2.wants(s.db2.run("serf values -applied -wait=0 || echo exit $?"), "exit 3")
	s.web1.wants(s.web1.run("curl -fsS 127.0.0.1:8000"), primary)
	s.web1.run("systemctl restart serf-render@db")
	s.db2.waitFor("serf values -applied")
	s.awaitNoConnectionTo(primary)
	s.awaitDatabase("GET", standby)
}

// restoreOneValue uses a backup that has the former primary.
func (s *databaseSite) restoreOneValue() {
	s.db2.run("serf values -delete motd")
	s.db2.transcript(printed(s.t, "values.md", "$ jq"))
	s.db2.wants(s.db2.run("serf values -get db.host"), standby)
}

// failOverFromADeadHost cuts the primary off, so that its connections hang instead of ending.
func (s *databaseSite) failOverFromADeadHost() {
	steps := failoverBlocks(s.t, "Fail over")
	s.web1.run("ip link set db1 nomaster")
	s.db2.run(steps[1].text)
	s.db2.transcript(steps[2].text)
	s.awaitNoConnectionTo(primary)
	s.awaitDatabase("POST", standby)

	// The first step comes last, because a primary that is cut off waits a minute for its standby.
	s.web1.run("ip link set db1 master switch")
	s.db1.run(steps[0].text)
	s.db1.run("! pgrep -x postgres")
	s.db1.run("! systemctl is-enabled postgresql")
}

// correctATypo sets an address that nginx rejects.
func (s *databaseSite) correctATypo() {
	s.db2.wants(s.db2.run("serf values -applied -wait=0 -set db.host=10.0.0.6x || echo exit $?"), "exit 3")
	s.awaitReport("Not applied by web1: .*the reload failed")
	s.web1.waitFor("sudo serf doctor -quick | grep 10.0.0.6x")
	s.web1.waitFor("curl -fsS -m 10 -X POST 127.0.0.1:8000 | grep -Fx " + standby)
	s.db2.run("serf values -applied -wait=1m -set db.host=" + standby)
	s.awaitDatabase("POST", standby)
}

// awaitReport waits for a line in the output of -applied.
func (s *databaseSite) awaitReport(pattern string) {
	s.t.Helper()
	s.db2.waitFor(`report=$(serf values -applied -wait=0 || :); echo "$report"; echo "$report" | grep -q '^` + pattern + "'")
}

// awaitDatabase waits until both applications use the database at ip for a request.
func (s *databaseSite) awaitDatabase(method, ip string) {
	s.t.Helper()
	for _, web := range []*host{s.web1, s.web2} {
		web.waitFor("curl -fsS -m 10 -X " + method + " 127.0.0.1:8000 | grep -Fx " + ip)
	}
}

// awaitNoConnectionTo waits until nginx and gunicorn have closed their connections to a database.
func (s *databaseSite) awaitNoConnectionTo(ip string) {
	s.t.Helper()
	for _, web := range []*host{s.web1, s.web2} {
		web.waitFor("! ss -Htnp state established dst " + ip + ":5432 | grep .")
	}
}

// newDatabaseSite starts the hosts as they are before the recipes.
func newDatabaseSite(t *testing.T) *databaseSite {
	s := &databaseSite{t: t, db1: newHost(t), db2: newHost(t), web1: newHost(t), web2: newHost(t)}
	s.web1.run("ip link add switch up type bridge")
	for _, m := range []struct {
		*host
		name, ip string
	}{{s.web1, "web1", "10.0.0.1"}, {s.web2, "web2", "10.0.0.2"}, {s.db1, "db1", primary}, {s.db2, "db2", standby}} {
		// The other end of each host's interface becomes a port of the switch.
		m.run("ip link set other down; ip link set other name " + m.name + "; ip addr flush dev eth0; ip addr add " + m.ip + "/24 dev eth0")
		move := exec.Command("nsenter", "--target", m.pid, "--net", "ip", "link", "set", m.name, "netns", s.web1.pid)
		if out, err := move.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", move, err, out)
		}
		s.web1.run("ip link set " + m.name + " up master switch")
		m.run("hostname " + m.name + "; echo 127.0.0.1 " + m.name + " >>/etc/hosts; dpkg --purge serf; " + install + `
			mkdir /etc/systemd/system/service.d; printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/service.d/test.conf`)
		m.configure(`{"advertise": "10.0.0.0/24", "retry_join": ["10.0.0.1", "10.0.0.2"], "retry_interval": "1s"}`)
	}

	const createCluster = `rm -rf /etc/postgresql/* /var/lib/postgresql/*; cd /
		version=$(ls /usr/lib/postgresql | tail -n 1)
		pg_createcluster -o listen_addresses='*' -o shared_buffers=1MB $version main -- --no-sync
		printf 'host %s all 10.0.0.0/24 trust\n' shop replication >>/etc/postgresql/$version/main/pg_hba.conf
		`
	const startCluster = "systemctl enable postgresql; systemctl start postgresql@$version-main\n"
	s.db1.run(createCluster + startCluster + `sudo -u postgres psql -c 'create user shop' -c 'create database shop owner shop'
		psql -h ` + primary + ` -U shop -c 'create table orders (id serial)'`)
	s.db2.run(createCluster + `rm -r /var/lib/postgresql/$version/main
		sudo -u postgres pg_basebackup -h ` + primary + ` -R --checkpoint=fast -D /var/lib/postgresql/$version/main
		` + startCluster)

	for web, database := range map[*host]string{s.web1: "127.0.0.1", s.web2: primary} {
		web.run("install -D -m 644 /dev/stdin /srv/current/shop/wsgi.py", "testdata/wsgi.py")
		web.run(writeFile(">/etc/systemd/system/shop.service", printed(t, "application-servers.md", "[Unit]")+
			"[Service]\nEnvironment=DATABASE_URL=postgres://shop@"+database+"/shop\n") + "systemctl start shop")
	}
	s.web1.run("systemctl start nginx") // as its package does
	s.db2.waitFor(`test "$(serf members -status=alive | wc -l)" = 4`)
	return s
}

// block is a code block of the manual.
type block struct {
	intro string // the line before it
	text  string
}

var (
	codeBlock = regexp.MustCompile("(?m)^(.*)\n\n( *)```\\w*\n((?s:.*?)) *```")
	// fileIntro matches the line before a block that is the content of a file.
	fileIntro = regexp.MustCompile("(Append to )?`(/\\S+)`:$")
)

// failoverBlocks returns the blocks under a heading of the guide.
func failoverBlocks(t *testing.T, heading string) (blocks []block) {
	t.Helper()
	_, section, _ := strings.Cut(testutil.ReadManual(t, "../../../docs/failover.md"), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range codeBlock.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, block{m[1], strings.ReplaceAll("\n"+m[3], "\n"+m[2], "\n")[1:]})
	}
	if len(blocks) == 0 {
		t.Fatalf("the guide has no blocks under %q", heading)
	}
	return blocks
}

// follow writes the files and runs the commands under a heading of the guide.
func (h *host) follow(heading string) {
	h.t.Helper()
	for _, b := range failoverBlocks(h.t, heading) {
		switch file := fileIntro.FindStringSubmatch(b.intro); {
		case file == nil:
			h.run(b.text)
		case file[1] == "":
			h.run(writeFile(">"+file[2], b.text))
		default:
			h.run(writeFile(">>"+file[2], b.text))
		}
	}
}

// transcript runs the command in the first line of a block, and compares its output with the rest.
func (h *host) transcript(block string) {
	h.t.Helper()
	command, want, _ := strings.Cut(strings.TrimPrefix(block, "$ "), "\n")
	testutil.Want(h.t, "output of "+command, h.run(command+" 2>/tmp/hints || { cat /tmp/hints; false; }"), want)
}

// writeFile returns a command that writes text with a redirection such as ">FILE".
func writeFile(redirection, text string) string {
	return "cat " + redirection + " <<'END'\n" + text + "END\n"
}
