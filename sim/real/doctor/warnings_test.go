//go:build real

package doctor

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/doctor"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// signer is a public key for an allowed signers file.
const signer = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"

func TestWarningsOfTheStart(t *testing.T) {
	scenarios := map[string]func(w *world){
		"certificate":  renewCertificate,
		"changed-key":  changedKey,
		"empty-key":    emptyKey,
		"secrets":      hideSecrets,
		"other-user":   otherUser,
		"socket-users": socketUsers,
	}
	const stepsPerScenario = 12 // more would delay the end of the suite
	mistakes := sections(t, warningsPath)
	// This remedy is part of the problem's sentence, so it is not a step that the list could have.
	mistakes["as in HOST:8125"] = []string{`conf '"statsd_addr": "127.0.0.1"'`, `conf '"statsd_addr": "127.0.0.1:8125"'`}
	for steps := range slices.Chunk(slices.Sorted(maps.Keys(mistakes)), stepsPerScenario) {
		scenarios[fmt.Sprint("input-", len(scenarios))] = func(w *world) { correctInput(w, steps, mistakes) }
	}
	play(t, scenarios)
}

// shellFunctions are those that warningsPath describes.
const shellFunctions = `conf() { printf '{%s}' "$1" >d/a.json; }
var() { echo "${1:+export '$1'}" >env; }
seed() { conf "\"retry_join\": [\"$1\"]"; }
`

// inDirectory returns a function that runs commands in a new directory, in which a and its clients
// then run, too.
func (w *world) inDirectory(a agent) (run func(command string)) {
	dir := w.TempDir()
	a.Wrapper = slices.Concat(a.Host.Wrapper(), []string{"sh", "-c", `cd "$0" && . ./env && exec "$@"`, dir})
	w.must(os.WriteFile(filepath.Join(dir, "env"), nil, 0o600))
	w.must(os.Mkdir(filepath.Join(dir, "d"), 0o700))
	w.must(os.WriteFile(filepath.Join(dir, "d", "a.json"), []byte("{}"), 0o600))
	return func(command string) {
		w.Helper()
		w.paste(new(process.Agent), fmt.Sprintf("set -e; cd %q; umask 077; SEED=%s SIGNER=%q; %s%s",
			dir, w.Agents[0].Host.Addr, signer, shellFunctions, command))
	}
}

// configProblems returns what doctor finds in the configuration of a. If a does not run, doctor
// gets its options.
func (w *world) configProblems(a agent) string {
	w.Helper()
	var r doctor.Report
	process.Eventually(w, "doctor checks the configuration", func() error {
		r = w.examineOnce(a, append([]string{"-quick"}, a.Args[1:]...)...)
		r.Checks = slices.DeleteFunc(r.Checks, func(c doctor.Check) bool { return c.ID != "config" })
		if len(r.Checks) == 0 {
			return errors.New("its time was over before")
		}
		return nil
	})
	return describe(problems(r)...)
}

// correctInput follows steps of warningsPath. After each, the agent must join without a
// warning.
func correctInput(w *world, steps []string, commands map[string][]string) {
	seed := w.start(1)[0]
	a := w.Add(process.Ours, "-config-dir=d")
	for _, step := range steps {
		if len(commands[step]) == 0 || len(commands[step])%2 == 1 {
			w.Fatalf("%s: want pairs of commands below the step: %s", warningsPath, step)
		}
		for pair := range slices.Chunk(commands[step], 2) {
			run := w.inDirectory(a)
			run(pair[0])
			if found := w.configProblems(a); !stepExpr(step).MatchString(found) {
				w.Errorf("after %s: want the step %q, got\n%s", pair[0], step, found)
			}
			run(pair[1])
			join := []string{"-retry-join=" + seed.Bind, "-retry-interval=1s"}
			if strings.Contains(pair[1], "$SEED") {
				join = nil
			}
			a.Launch(w, join...)
			if err := a.AwaitReady(w.Context()); err != nil {
				w.Fatalf("after %s: %v", pair[1], err)
			}
			a.AwaitLog(w, "EventMemberJoin: n1 ")
			if found := w.configProblems(a); found != "" {
				w.Errorf("after %s: got\n%s", pair[1], found)
			}
			a.Kill()
		}
	}
}

// writeCertificate writes a certificate that is valid from and until the given times, with its key.
func (w *world) writeCertificate(path string, from, until time.Duration) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	w.must(err)
	template := &x509.Certificate{NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	w.must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	w.must(err)
	w.must(os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600))
	w.must(os.WriteFile(path+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

// renewCertificate replaces an expired certificate without a restart.
func renewCertificate(w *world) {
	const day, addr = 24 * time.Hour, "127.0.0.1:8443"
	path := filepath.Join(w.TempDir(), "certificate")
	w.writeCertificate(path, -30*day, -day)
	w.start(1)
	a := w.start(1, "-http-addr="+addr, "-http-tls-cert="+path, "-http-tls-key="+path+".key")[0]
	w.diagnoseQuickly(a, "^warn config: a certificate in .* expired")
	w.follow("replace the certificate and its key")
	w.writeCertificate(path, -day, 30*day)
	w.cured(a, "-quick")
	process.Eventually(w, "clients get the new certificate", func() error {
		return a.Host.Do(func() error {
			// Only the date of the certificate matters.
			conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
			if err != nil {
				return err
			}
			defer conn.Close()
			if end := conn.ConnectionState().PeerCertificates[0].NotAfter; end.Before(time.Now()) {
				return fmt.Errorf("it has expired at %v", end)
			}
			return nil
		})
	})
}

// hideSecrets moves the key of an encrypted cluster from one place to the next.
func hideSecrets(w *world) {
	w.start(1, w.keyFlag(key2))
	a := w.Add(process.Ours, "-encrypt="+key2)
	run := w.inDirectory(a)
	restart := func(want string) (remedy string) {
		w.restart([]agent{a})
		w.AwaitAgreement()
		return w.diagnoseQuickly(a, want)
	}
	variable := w.part(restart("^warn config: -encrypt is visible"), `use -encrypt-file, (\w+) in the environment`)
	a.Args = a.Args[:len(a.Args)-1]
	run("var " + strings.Replace(variable, "_AGENT", "", 1) + "=" + key2)
	run("var " + w.part(restart("^warn config: .* which other programs also use"), `rename it to (\w+)`) + "=" + key2)
	w.restart([]agent{a})
	w.cured(a, "-quick")

	run("var; printf '# for ci\\ntoken\\n' >token; echo " + key2 + " >key")
	a.Kill()
	setFlags(a, "-keyring-file=keyring")
	w.part(w.configProblems(a), "if you also set an encryption key, for example with -encrypt-file")
	setFlags(a, "-encrypt-file=key")
	w.Join(a)
	w.cured(a, "-quick")

	a.Kill()
	run("var SERF_AGENT_RPC_AUTH_FILE=token")
	w.part(w.configProblems(a), "remove comments and other lines")
	run("echo token >token; echo export SERF_RPC_AUTH=token >>env")
	w.Join(a)
	w.cured(a, "-quick")
}

// otherUser hides a key file of root from all users but that of the agent, as in the package. The
// first run of doctor is that of root before the start, and the second one that of the agent.
func otherUser(w *world) {
	const nobody = "65534"
	w.start(1, w.keyFlag(key2))
	a := w.Add(process.Ours, "-encrypt-file=key")
	run := w.inDirectory(a)
	// The user may not enter the directories above.
	run(fmt.Sprintf("cp %q serf; echo %s >key; chmod 755 . serf", process.Ours, key2))
	agent := *a
	agent.Path, agent.Wrapper = "./serf", append(slices.Clone(a.Wrapper), "setpriv", "--pdeathsig=KILL", "--reuid="+nobody, "--regid="+nobody, "--clear-groups")
	w.Agents[1] = &agent
	for range 2 {
		run("chown 0:0 key; chmod 644 key")
		remedy := w.configProblems(a)
		for _, command := range []string{`run (chgrp GROUP [^,;]+?)(?:,| with )`, `run (?:chgrp [^;]+&& )?(chmod [^,;]+)`} {
			run(strings.Replace(w.part(remedy, command), "GROUP", nobody, 1))
		}
		agent.Kill()
		w.Join(&agent)
		a.Process = agent.Process
		w.cured(a, "-quick")
	}
}

// emptyKey passes an optional key that is not set, in a variable and in a flag.
func emptyKey(w *world) {
	w.start(1)
	a := w.Add(process.Ours)
	run := w.inDirectory(a)
	run("var SERF_AGENT_ENCRYPT_KEY=")
	w.part(w.configProblems(a), "set the variable, or remove it")
	run("var")
	a.Args = append(a.Args, "-encrypt=")
	optional := w.part(w.configProblems(a), `if it is optional, write (\S+\})`)
	flags := w.paste(new(process.Agent), "VALUE=; echo "+optional)
	a.Args = append(a.Args[:len(a.Args)-1], strings.Fields(flags)...)
	w.Join(a)
	w.cured(a, "-quick")
}

// changedKey replaces the key file beside a keyring file, first on purpose and then by mistake.
func changedKey(w *world) {
	w.start(1, w.keyFlag(key2))
	a := w.Add(process.Ours, "-encrypt-file=key", "-keyring-file=keyring")
	run := w.inDirectory(a)
	run("echo " + key1 + " >key")
	a.Launch(w)
	w.must(a.AwaitReady(w.Context()))
	for _, c := range []struct{ change, step, remedy string }{
		{"echo " + key2 + " >key", "to use the configured key, delete keyring", "rm keyring"},
		{"serf keygen >key", "otherwise restore the cluster's key", "echo " + key2 + " >key"},
	} {
		a.Kill()
		run(c.change)
		w.part(w.configProblems(a), c.step)
		run(c.remedy)
		w.Join(a)
		w.cured(a, "-quick")
	}
}

// socketUsers lets one more user connect to the socket, and forgets root.
func socketUsers(w *world) {
	w.start(1)
	socket := "unix://" + filepath.Join(testutil.ShortTempDir(w), "rpc")
	a := w.Add(process.Ours, "-config-dir=d", "-rpc-addr="+socket)
	a.RPC = socket
	run := w.inDirectory(a)
	run(`conf '"rpc_socket_uids": ["1001"]'`)
	id := w.part(w.configProblems(a), `locks out root \(ID (\d+)\)`)
	w.follow("add each missing ID")
	run(fmt.Sprintf(`conf '"rpc_socket_uids": ["1001", %q]'`, id))
	w.Join(a)
	w.cured(a, "-quick")
}
