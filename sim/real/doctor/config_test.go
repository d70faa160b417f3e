//go:build real

package doctor

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// configure replaces the configuration file of a.
func (w *world) configure(a agent, content string) {
	w.must(os.WriteFile(flagOf(a, "-config-file"), []byte(content), 0))
}

// startConfigured starts two members, and returns one that has its address only in a configuration
// file, with a function that writes further keys there.
func (w *world) startConfigured() (a agent, set func(keys string)) {
	w.start(1)
	a = w.Add(process.Ours, "-config-file="+w.file(""))
	a.Args = slices.DeleteFunc(a.Args, func(arg string) bool { return strings.HasPrefix(arg, "-bind=") })
	set = func(keys string) {
		if !strings.Contains(keys, `"bind"`) {
			keys = strings.TrimSuffix(fmt.Sprintf(`"bind": %q, %s`, a.Bind, keys), ", ")
		}
		w.configure(a, "{"+keys+"}")
	}
	set("")
	w.Join(a)
	w.AwaitAgreement()
	return a, set
}

// withheld is the remedy for a change that another finding has shown to be harmful.
const withheld = "^warn config: the configuration has changed.* => start with the other findings"

func TestChangedConfiguration(t *testing.T) {
	play(t, map[string]func(w *world){
		"needs-restart": func(w *world) {
			a, set := w.startConfigured()
			set(`"http_addr": "127.0.0.1:8080"`)
			w.diagnoseQuickly(a, "^warn config: .*: http_addr => restart the agent, or undo the change")
			w.follow("restart the agent, or undo the change")
			set("")
			w.cured(a, "-quick")
			set(`"http_addr": "127.0.0.1:8080"`)
			w.restart([]agent{a})
			// The agent itself has the port.
			set(`"http_addr": "0.0.0.0:8080"`)
			w.diagnoseQuickly(a, "^warn config: .*: http_addr => restart the agent")
			w.restart([]agent{a})
			w.cured(a, "-quick")
		},
		"unusable-address": func(w *world) {
			a, set := w.startConfigured()
			var ln net.Listener
			w.must(a.Host.Do(func() (err error) { ln, err = net.Listen("tcp", "127.0.0.1:8080"); return err }))
			defer ln.Close()
			for key, value := range map[string]string{"bind": "10.91.9.99", "http_addr": "127.0.0.1:8080", "dns_addr": "127.0.0.1:8080"} {
				set(fmt.Sprintf("%q: %q", key, value))
				w.diagnoseQuickly(a, "^fail config: the next start would fail because of "+key, withheld)
			}
			w.follow("undo the change, or use a free address")
			set("")
			w.cured(a, "-quick")
			set(`"http_addr": "127.0.0.1:8081"`)
			w.restart([]agent{a})
			w.cured(a, "-quick")
		},
		"no-advice-that-isolates": func(w *world) {
			a, set := w.startConfigured()
			set(`"cluster_label": "prod", "profile": "wan"`)
			w.diagnoseQuickly(a, "^warn config: this cluster label change skips a step", withheld)
			for _, keys := range []string{`"cluster_label": "prod", "cluster_label_mode": "accept"`, `"advertise": "10.91.9.99"`} {
				set(keys)
				w.diagnoseQuickly(a, "^warn config: the configuration has changed.* => whether [^;]+; see the manual")
			}
		},
		"key-and-keyring": func(w *world) {
			w.start(1, w.keyFlag(key2))
			keyring := "-keyring-file=" + w.file(`["`+key2+`"]`)
			a := w.Add(process.Ours, keyring, "-config-file="+w.file(`{"encrypt_key": "`+key1+`"}`))
			w.match(w.examine(a, a.Args[1:]...), "^fail config: .* => .*remove encrypt_key", "maybe config: ignoring the configured")
			w.follow("fix this now", "remove encrypt_key")
			w.configure(a, "{}")
			w.Join(a)
			w.secure(a)
		},
		"foreign-address": func(w *world) {
			w.start(1)
			a := w.Add(process.Ours)
			remedy := w.match(w.examine(a, "-bind=10.91.9.99"), "^fail address: no interface on this host has the address")
			addr := w.part(w.paste(a, w.part(remedy, "ip address$")), `inet (10\.[\d.]+)`)
			setFlags(a, "-bind="+addr)
			w.Join(a)
			w.cured(a, "-quick")
		},
		"open-to-others": func(w *world) {
			w.start(1, w.keyFlag(key2))
			path := w.file(key2)
			w.must(os.Chmod(path, 0o644))
			a := w.start(1, "-encrypt-file="+path, "-http-addr=127.0.0.1:8080", "-http-anonymous=operator")[0]
			all := describe(w.examine(a, "-quick").Checks...)
			w.paste(a, w.part(all, `run (chmod .*)`))
			socket := strings.Replace(w.part(all, `use -rpc-addr=(\S+)`), "/path", filepath.Join(w.TempDir(), "rpc"), 1)
			a.RPC = socket
			w.restart([]agent{a}, "-rpc-addr="+socket, "-http-anonymous="+w.part(all, `set http_anonymous to (\w+)`))
			w.secure(a)
			w.part(describe(w.examine(a, "-quick").Checks...), "ok config: no problems found")
		},
		"container-id": func(w *world) {
			w.start(1)
			a := w.start(1, "-node=0123456789ab", "-snapshot="+filepath.Join(w.TempDir(), "snapshot"))[0]
			remedy := w.diagnose(a, "^warn name: .*is a container ID")
			a.MustRun(w, "leave")
			w.restart([]agent{a}, "-node="+w.part(remedy, `for example (\S+)`))
			w.cured(a)
		},
		"no-signer": func(w *world) {
			signers := w.file("")
			w.start(1)
			a := w.start(1, "-allowed-signers-file="+signers, "-event-handler=run:deploy=true")[0]
			const key = signer + "\n"
			for _, line := range []string{"", `bob valid-before="20200101Z" ` + key, `bob namespaces="serf:other" ` + key} {
				w.must(os.WriteFile(signers, []byte(line), 0))
				w.diagnoseQuickly(a, `^warn config: no key in .* is allowed to start the handler "deploy"`, "maybe config: .*"+signers+":1")
			}
			w.must(os.WriteFile(signers, []byte("alice "+key), 0))
			w.cured(a, "-quick")
		},
	})
}
