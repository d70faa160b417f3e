//go:build real

package doctor

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

func TestKeysAndLabels(t *testing.T) {
	play(t, map[string]func(w *world){
		"missed-install": func(w *world) {
			both, old := `["`+key1+`","`+key2+`"]`, `["`+key1+`"]`
			a, b := w.start(1, "-keyring-file="+w.file(both))[0], w.start(1, "-keyring-file="+w.file(both))[0]
			c := w.start(1, "-keyring-file="+w.file(old))[0]
			w.diagnose(a, "^warn key: a key is installed on only 2 of 3 members; using it would lock out: n3 ")
			c.Kill()
			w.awaitFailure(a, c)
			a.MustRun(w, "keys", "-use="+key2)
			w.Join(c)
			w.diagnose(c, "^fail key: .*another encryption key", "maybe key: in the last minute, "+b.Host.Addr)
			w.replaceKeys(w.diagnose(a, "^fail key: n3 .*this agent's primary key is not installed there"))
			w.AwaitAgreement()
			// Now the key that n3 lacks is the old one.
			w.finishRotation(a, w.diagnose(a, "^warn key: a key is installed on only 2 of 3 members"))
			w.secure(a)
		},
		// The same symptom, but this agent is behind, and its key has leaked.
		"missed-removal": func(w *world) {
			m := w.startWithKeyrings(3)
			m[0].MustRun(w, "keys", "-install="+key2)
			w.missRotation(m)
			w.replaceKeys(w.diagnose(m[2], "^fail key: .*this agent's primary key is not installed there", "maybe key: in the last minute"))
			w.AwaitAgreement()
			w.diagnoseQuickly(m[0], "^warn config: ignoring the configured encryption key.* => write the cluster's newest key to the key file",
				"maybe key: in the last minute")
			w.follow("write the cluster's newest key")
			for _, a := range m[:2] {
				w.must(os.WriteFile(flagOf(a, "-encrypt-file"), []byte(key2), 0))
			}
			w.secure(m[0])
		},
		"unfinished-install": func(w *world) {
			a := w.start(1, "-keyring-file="+w.file(`["`+key1+`","`+key2+`"]`))[0]
			w.start(1, "-keyring-file="+w.file(`["`+key1+`"]`))
			w.finishRotation(a, w.diagnose(a, "^warn key: a key is installed on only 1 of 2 members"))
			w.secure(a)
		},
		"unfinished-use": func(w *world) {
			a := w.start(1, "-keyring-file="+w.file(`["`+key1+`","`+key2+`"]`))[0]
			w.start(1, "-keyring-file="+w.file(`["`+key2+`","`+key1+`"]`))
			w.finishRotation(a, w.diagnose(a, "^warn key: some members encrypt with a different primary key"))
			w.secure(a)
		},
		// The key files were replaced, although the rotation has stopped after its first step.
		"stopped-rotation": func(w *world) {
			m := w.startWithKeyrings(2)
			m[0].MustRun(w, "keys", "-install="+key2)
			for _, a := range m {
				w.must(os.WriteFile(flagOf(a, "-encrypt-file"), []byte(key2), 0))
			}
			w.finishRotation(m[0], w.diagnoseQuickly(m[0], "^warn key: the key in the key file is installed, but"))
			w.secure(m[0])
		},
		// The same symptom, but the key file has the older key.
		"missing-removal": func(w *world) {
			m := w.startWithKeyrings(2)
			m[0].MustRun(w, "keys", "-install="+key2)
			m[0].MustRun(w, "keys", "-use="+key2)
			w.finishRotation(m[0], w.diagnoseQuickly(m[0], "^warn key: the key in the key file is installed, but"))
			w.diagnoseQuickly(m[0], "^warn config: ignoring the configured encryption key")
			for _, a := range m {
				w.must(os.WriteFile(flagOf(a, "-encrypt-file"), []byte(key2), 0))
			}
			w.secure(m[0])
		},
		"full-disk": func(w *world) {
			w.start(1, w.keyFlag(key2))
			dir := w.mount("size=17m")
			if os.WriteFile(dir+"/junk", make([]byte, 18<<20), 0o600) == nil {
				w.Fatal("the disk is not full")
			}
			a := w.start(1, w.keyFlag(key2), "-keyring-file="+dir+"/keyring")[0]
			a.AwaitLog(w, "no space left on device")
			w.must(os.Remove(dir + "/junk"))
			w.restart([]agent{a})
			w.secure(a)
		},
		// Debian's serf panics if it is asked for about 20 keys.
		"many-keys": func(w *world) {
			keys := []string{key2}
			for i := range 23 {
				keys = append(keys, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32d", i)))
			}
			keyring := "-keyring-file=" + w.file(`["`+strings.Join(keys, `","`)+`"]`)
			w.Start(1, process.Theirs, keyring)
			w.healthy(w.start(1, keyring), "ok peer: 1 of 1", "skip key")
		},
		"key-in-the-configuration": func(w *world) {
			seed := w.startWithKeyrings(1)[0]
			a := w.start(1, "-config-file="+w.file(`{"encrypt_key": "`+key1+`"}`))[0]
			seed.MustRun(w, "keys", "-rotate="+key2, "-force")
			w.part(w.diagnoseQuickly(a, "^warn key: a restart would lock this agent out"), "or to encrypt_key if that is set")
			w.configure(a, `{"encrypt_key": "`+key2+`"}`)
			w.secure(a)
		},
		"label-undone": func(w *world) {
			w.start(1)
			a := w.start(1, "-config-file="+w.file("{}"))[0]
			w.configure(a, `{"cluster_label": "prod"}`)
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, `to "prod"`)
			w.configure(a, "{}")
			w.awaitFinding(a, "skips a step")
			w.follow("reload the agent only if the other members have the new values")
			w.must(a.Signal(syscall.SIGHUP))
			w.cured(a)
		},
		// The key file was replaced on all hosts after a rotation that one of them has missed.
		"old-keyring": func(w *world) {
			m := w.startWithKeyrings(2)
			w.missRotation(m)
			for _, a := range m {
				w.must(os.WriteFile(flagOf(a, "-encrypt-file"), []byte(key2), 0))
			}
			w.diagnoseQuickly(m[1], "^fail config: the configured encryption key is new", "maybe ^fail key: ")
			// If only the keyring is restored from a backup, the agent cannot tell that the key is new.
			m[1].Kill()
			w.must(os.Remove(flagOf(m[1], "-keyring-file") + ".sealed"))
			w.Join(m[1])
			w.diagnoseQuickly(m[1], "^warn config: ignoring the configured encryption key.* => .*rename the keyring file and restart", "maybe ^fail key: ")
			w.follow("if (and only if) that key is not in the keyring file")
			w.renameKeyring(m[1])
			w.restart(m[1:])
			w.secure(m[0])
		},
		// A restart changes the key, as in lost-at-restart, but here the key file has the newer
		// one.
		"newer-key-file": func(w *world) {
			m := w.start(2, w.keyFlag(key1))
			w.missRotation(m)
			w.must(os.WriteFile(flagOf(m[1], "-encrypt-file"), []byte(key2), 0))
			r := w.awaitFinding(m[1], "another encryption key")
			w.writePrimaryKey(w.match(r, "^warn key: a restart would lock this agent out, unless", "^fail key: "), m[0], m[1])
			w.replaceKeys(describe(r.Checks...))
			w.secure(m[0])
		},
		"no-key-there": func(w *world) {
			m := w.start(3, w.keyFlag(key2))
			m[2].Args = m[2].Args[:len(m[2].Args)-1]
			w.restart(m[2:])
			w.diagnose(m[0], "^fail key: n3 .*does not have an encryption key, but this agent does")
			w.follow("copy the key file to its host")
			w.restart(m[2:], w.keyFlag(key2))
			w.secure(m[0])
		},
		"other-cipher": func(w *world) {
			w.Start(1, process.Theirs, "-encrypt="+key2)
			a := w.Add(process.Ours, w.keyFlag(key2), "-encrypt-cipher=xchacha20-poly1305")
			w.Join(a)
			remedy := w.diagnose(a, "^fail key: .*encryption version")
			w.restart([]agent{a}, "-encrypt-cipher="+w.part(remedy, `set encrypt_cipher to (\S+)`))
			w.secure(a)
		},
		"missed-label-step": missedLabelStep,
		"other-key":         func(w *world) { joinsWithKey(w, "another encryption key", w.keyFlag(key1)) },
		"no-key":            func(w *world) { joinsWithKey(w, "but this agent does not have one") },
		// With a keyring file, another key file alone would change nothing.
		"other-keyring": func(w *world) {
			w.startWithKeyrings(1)
			other := w.Add(process.Ours, w.keyFlag(key2), "-keyring-file="+filepath.Join(w.TempDir(), "keyring"))
			w.Join(other)
			w.replaceKeys(w.diagnose(other, "^fail key: .*: another encryption key is in use there, not this agent's => "))
			w.AwaitAgreement()
		},
		"other-label": func(w *world) {
			m := w.start(3, "-cluster-label=prod")
			w.restart(m[2:], "-cluster-label=test")
			w.diagnose(m[0], "^fail label: n3 .*rejects this agent's cluster label")
			w.diagnose(m[2], "^fail seeds: .*rejects this agent's cluster label")
			w.restart(m[2:], "-cluster-label=prod")
			w.cured(m[0])
		},
		"stray-client": func(w *world) {
			m := w.start(2, w.keyFlag(key1))
			w.sendHTTP(w.network.NewHost(), m[0].Bind)
			m[0].AwaitLog(w, "failed to receive")
			mistaken := *m[0]
			mistaken.Wrapper = w.network.NewHost().Wrapper()
			w.paste(&mistaken, "! serf members -rpc-addr="+m[0].Bind)
			w.diagnose(m[0])
		},
		"lost-at-restart": func(w *world) {
			path := w.file(key1)
			m := w.start(2, "-encrypt-file="+path)
			m[0].MustRun(w, "keys", "-install="+key2)
			w.diagnose(m[0], "key: a restart would lose an installed encryption key")
			m[0].MustRun(w, "keys", "-use="+key2)
			m[0].MustRun(w, "keys", "-remove="+key1)
			w.writePrimaryKey(w.diagnose(m[0], "key: a restart would lock this agent out"), m[0], m[0])
			w.secure(m[0])
		},
	})
}

// joinsWithKey starts an agent whose key differs from that of the cluster.
func joinsWithKey(w *world, problem string, flags ...string) {
	m := w.start(2, w.keyFlag(key2))
	other := w.Add(process.Ours, flags...)
	w.Join(other)
	w.part(w.diagnose(other, "^fail key: .*"+problem), "copy the cluster's key file")
	w.diagnose(m[0], "^warn key: in the last minute, "+other.Host.Addr+".* => find out what is running on [^ ]+ if it is an agent that should be a member, run serf doctor there$")
	w.restart([]agent{other}, w.keyFlag(key2))
	w.secure(m[0])
}

// flagOf returns the value of a flag of a, or "".
func flagOf(a agent, name string) string {
	for _, arg := range a.Args {
		if value, ok := strings.CutPrefix(arg, name+"="); ok {
			return value
		}
	}
	return ""
}

// startWithKeyrings starts n agents with key1, each with a key file and a keyring file.
func (w *world) startWithKeyrings(n int) (agents []agent) {
	for range n {
		agents = append(agents, w.start(1, w.keyFlag(key1), "-keyring-file="+filepath.Join(w.TempDir(), "keyring"))...)
	}
	return agents
}

// missRotation replaces key1 with key2 while the last of the members is down, and starts it again.
func (w *world) missRotation(m []agent) {
	last := m[len(m)-1]
	last.Kill()
	for _, a := range m[:len(m)-1] {
		w.awaitFailure(a, last)
	}
	if r := m[0].Run(w, "keys", "-rotate="+key2, "-force"); !strings.Contains(r.Stdout, "the members that responded now use the new key") {
		w.Fatalf("forced rotation: %+v", r)
	}
	if flagOf(m[0], "-keyring-file") != "" {
		w.restart(m[:len(m)-1]) // until then, they accept the removed key for some seconds
		w.AwaitAgreement()
	}
	w.Join(last)
}

// replaceKeys follows the remedy for agents with different keys. The operator knows only that key2
// is the newest key, and not which side is behind.
func (w *world) replaceKeys(remedy string) {
	w.Helper()
	w.part(remedy, "on each host with a different primary key, copy the cluster's key file, rename the keyring file")
	var behind []agent
	for _, a := range w.Running() {
		var list struct {
			Primary json.RawMessage `json:"primary_keys"`
		}
		// The status is 1 if a member does not respond.
		w.must(json.Unmarshal([]byte(w.paste(a, w.part(remedy, "serf keys -list [^;]+")+" 2>/dev/null || true")), &list))
		if !strings.Contains(string(list.Primary), key2) {
			behind = append(behind, a)
		}
	}
	for _, a := range behind {
		w.renameKeyring(a)
	}
	w.restart(behind, w.keyFlag(key2))
}

func (w *world) renameKeyring(a agent) {
	if path := flagOf(a, "-keyring-file"); path != "" {
		w.must(os.Rename(path, path+".old"))
	}
}

// writePrimaryKey follows the remedy for a key file of a that differs from the key in use. current
// has missed no rotation.
func (w *world) writePrimaryKey(remedy string, current, a agent) {
	w.Helper()
	w.part(remedy, "write that member's primary key to the key file")
	list := w.paste(current, w.part(remedy, "serf keys -list [^;]+")+" 2>/dev/null")
	w.must(os.WriteFile(flagOf(a, "-encrypt-file"), []byte(w.part(list, `"primary_keys": \W\s*"([^"]+)"`)), 0))
}

// finishRotation follows the remedy for members that have different lists of keys.
func (w *world) finishRotation(a agent, remedy string) {
	w.Helper()
	w.paste(a, strings.Replace(w.part(remedy, "serf keys -rotate.*"), "FILE", w.file(key2), 1))
}

// secure requires that the cluster is healthy, and that it has only key2, also after a restart.
func (w *world) secure(a agent) {
	w.Helper()
	w.cured(a)
	requireKeys := func() {
		w.AwaitAgreement()
		process.Eventually(w, "only the new key is left", func() error {
			if r := a.Run(w, "keys", "-list"); r.Status != 0 || strings.Contains(r.Stdout, key1) || !strings.Contains(r.Stdout, key2) {
				return errors.New(r.Stdout + r.Stderr)
			}
			return nil
		})
	}
	requireKeys()
	w.restart(w.Running()[len(w.Running())-1:])
	requireKeys()
}

// missedLabelStep takes two steps of adding a label on all members but one.
func missedLabelStep(w *world) {
	var m []agent
	for range 4 {
		m = append(m, w.start(1, "-config-file="+w.file("{}"))...)
	}
	step := func(mode string, agents ...agent) {
		for _, a := range agents {
			w.configure(a, fmt.Sprintf(`{"cluster_label": "prod", "cluster_label_mode": %q}`, mode))
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, `to "prod" (`+mode+")")
		}
	}
	step("accept", m[:3]...)
	step("send", m[:3]...)
	w.diagnose(m[3], "^fail label: 3 members .*because of their cluster label")
	w.diagnose(m[0], "peer: n4 [^=]*label")
	step("accept", m[3])
	w.cured(m[3])
}
