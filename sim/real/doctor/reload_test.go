//go:build real

package doctor

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestReload(t *testing.T) {
	play(t, map[string]func(w *world){
		"edited-tags-file": func(w *world) {
			w.start(1)
			path := w.file(`{"role": "web"}`)
			a := w.start(1, "-tags-file="+path)[0]
			testutil.WriteFile(w, path, `{"role": "db"}`)
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, "differs from the tags in use: role")
			w.diagnoseQuickly(a, "^warn config: the tags file .*: role =>")
			w.follow("make the same changes with serf tags")
			a.MustRun(w, "tags", "-set", "role=db")
			w.cured(a, "-quick")
		},
		"name-no-longer-resolves": func(w *world) {
			a := w.Add(process.Ours, "-config-file="+w.file(`{"tags": {"v": "1"}}`))
			hosts := w.withFile(a, "/etc/hosts", a.Host.Addr+" web1.invalid\n")
			setFlags(a, "-bind=web1.invalid", "-advertise=web1.invalid")
			w.Join(a)
			w.must(os.WriteFile(hosts, []byte("127.0.0.1 localhost\n"), 0))
			process.Eventually(w, "the agent no longer has the name in its cache", func() error {
				if all := describe(w.examine(a, "-quick").Checks...); !strings.Contains(all, "Invalid bind address") {
					return fmt.Errorf("got %s", all)
				}
				return nil
			})
			w.configure(a, `{"tags": {"v": "2"}}`)
			w.must(a.Signal(syscall.SIGHUP))
			w.awaitTag(a, "v=2")
		},
		"new-name-under-systemd": func(w *world) {
			a := w.Add(process.Ours, "-config-file="+w.file(`{"advertise": "web1.invalid"}`))
			w.withFile(a, "/etc/hosts", a.Host.Addr+" web1.invalid\n")
			w.Join(a)
			checkWith := func(path, content string) {
				w.withFile(a, path, content)
				a.Wrapper = append(a.Wrapper, "env", fmt.Sprint("MAINPID=", a.PID()))
			}
			status := func(config string) int {
				return a.Run(w, "agent", "-validate", "-config-file="+w.file(config)).Status
			}
			checkWith("/etc/nsswitch.conf", "hosts: files\n")
			testutil.Want(w, "status with the name in use", status(`{"advertise": "web1.invalid:7946"}`), 0)
			for _, key := range []string{"bind", "advertise", "http_addr", "dns_addr"} {
				testutil.Want(w, "status with a new name in "+key, status(`{"`+key+`": "wbe1.invalid:7000"}`), 1)
			}
			checkWith("/etc/resolv.conf", "nameserver 127.0.0.1\n")
			testutil.Want(w, "status without DNS", status(`{"advertise": "web2.invalid"}`), 0)
		},
		"lookup-under-systemd": func(w *world) {
			a := w.Add(process.Ours, "-config-file="+w.file("{}"))
			w.withFile(a, "/etc/nsswitch.conf", "hosts: files\n")
			w.Join(a)
			testutil.Want(w, "status by hand", a.Run(w, "agent", "-validate", "-bind=web1.invalid").Status, 1)
			a.Wrapper = append(a.Wrapper, "env", "MAINPID=1")
			for _, flag := range []string{"-bind", "-advertise", "-rpc-addr", "-http-addr", "-dns-addr"} {
				w.part(a.MustRun(w, "agent", "-validate", flag+"=web1.invalid"), "the next start may fail: .*web1.invalid")
			}
			for _, mistake := range []string{
				"-log-level=loud", "-tag=long=" + strings.Repeat("x", 600),
				"-advertise=10.0.0.400", "-advertise=10.1.1.1/24", "-rpc-addr=127.0.0.1:737e",
			} {
				testutil.Want(w, "status with "+mistake, a.Run(w, "agent", "-validate", "-bind=web1.invalid", mistake).Status, 1)
			}
			w.configure(a, `{"advertise": "web1.invalid", "tags": {"v": "2"}}`)
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, "the next start may fail")
			w.awaitTag(a, "v=2")
		},
	})
}
