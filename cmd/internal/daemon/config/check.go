package config

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/shared/addrlist"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/file"
)

// Check returns all errors that keep the agent from starting, except ports that are in use and
// hosts that do not respond. It accepts everything with which an agent runs, because upgrades and
// reloads depend on it. That includes an advertised network in which the host has no address now,
// or several: see AdvertiseWarnings. It changes nothing.
func (c Config) Check() error {
	r, err := c.Resolve()
	keys, create, setup := c.LoadKeys(r.Key)
	if create {
		setup = keyringError(file.CheckCreate(c.KeyringFile))
	}
	joinErrs, _ := c.checkJoins()
	errs := append(joinErrs, err, setup, c.checkListenHosts(), c.checkReleaseFile())
	if err != nil || setup != nil {
		return errors.Join(append(errs, c.stateFiles().CheckFiles())...)
	}
	cfg, err := c.Agent(r, keys, nil)
	if err != nil {
		return errors.Join(append(errs, err, c.stateFiles().CheckFiles())...)
	}
	if cfg.AdvertiseNetwork.IsValid() {
		// The host may not have its address yet, so the first one of the network stands for it.
		first := cfg.AdvertiseNetwork.Addr()
		cfg.AdvertiseNetwork, cfg.Cluster.Swim.Advertise = netip.Prefix{}, netip.AddrPortFrom(first, 0)
	}
	return errors.Join(append(errs, cfg.ValidateFiles())...)
}

// CheckFiles does the part of Check that does not depend on secrets: the keyring, the tags file, the
// snapshot and the release file.
func (c Config) CheckFiles() error {
	var keyring error
	if c.KeyringFile != "" && exists(c.KeyringFile) {
		_, keyring = readKeyring(c.KeyringFile)
	}
	return errors.Join(keyring, c.stateFiles().CheckFiles(), c.checkReleaseFile())
}

// stateFiles returns the files that the agent itself reads and writes.
func (c Config) stateFiles() agent.Config {
	return agent.Config{TagsFile: c.TagsFile, SnapshotPath: c.SnapshotPath}
}

// ReadOnlyFiles returns warnings about files that the agent can read, but not write when keys or
// tags change, and about such a snapshot.
func (c Config) ReadOnlyFiles() []Warning {
	var warnings []Warning
	for _, f := range []struct{ key, path, effect string }{
		{"keyring_file", c.KeyringFile, "key changes (serf keys) will fail on this host"},
		{"tags_file", c.TagsFile, "tag changes (serf tags) will be lost on restart"},
		{"release_file", c.ReleaseFile, "releases (serf release) will fail on this host"},
	} {
		if f.path == "" || (!exists(f.path) && f.key == "keyring_file") {
			continue
		}
		name := keyNamed(f.key).displayName()
		find := func() []Warning {
			if err := file.CheckReplace(f.path); err != nil {
				text := fmt.Sprintf("%s cannot be written, so %s: %v", name, f.effect, err)
				return AsWarnings(text)
			}
			return nil
		}
		if f.key == "release_file" { // Check has to wait for the other files anyway
			find = lookAt(name, "writable "+f.path, find)
		}
		warnings = append(warnings, find()...)
	}
	if err := checkWritable(c.SnapshotPath); c.SnapshotPath != "" && err != nil {
		const effect = "after a restart the agent may miss members and deliver events again"
		name := keyNamed("snapshot_path").displayName()
		text := fmt.Sprintf("%s cannot be written, so %s: %v", name, effect, err)
		warnings = append(warnings, Warning{Text: text})
	}
	return warnings
}

// checkWritable returns an error if the file at path cannot be created or appended to.
func checkWritable(path string) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return file.CheckCreate(path)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		_ = f.Close()
	}
	return err
}

// JoinWarnings returns warnings about join addresses that cannot be used now, but do not keep the
// agent from running.
func (c Config) JoinWarnings() []Warning {
	_, warnings := c.checkJoins()
	return warnings
}

// checkJoins returns what is wrong with join addresses: errors if the agent would exit, because no
// address of start_join can be used, or none of retry_join before its last attempt. Everything else
// is a warning.
func (c Config) checkJoins() (errs []error, warnings []Warning) {
	var looks []func() error
	for _, addr := range slices.Concat(c.StartJoin, c.RetryJoin) {
		looks = append(looks, func() error { return missingSource(addr) })
	}
	missing, diskErr := diskwait.Each(looks)
	if diskErr != nil {
		warnings = notChecked("all join addresses", diskErr)
	}
	for _, list := range []struct {
		key       string
		addrs     []string
		missing   []error // for each address
		isLimited bool    // the agent exits if no address can be joined
		isOnce    bool    // there is only one attempt, so that files must exist now
	}{
		{"start_join", c.StartJoin, missing, true, true},
		{"retry_join", c.RetryJoin, missing[len(c.StartJoin):], c.RetryMaxAttempts > 0, false},
	} {
		var problems []error
		unusable := 0
		for i, addr := range list.addrs {
			err := agent.ValidateJoinAddr(addr)
			if err != nil {
				unusable++
			} else if err = list.missing[i]; err != nil && list.isOnce && !errors.Is(err, diskwait.ErrHung) {
				unusable++
			}
			if err != nil {
				problems = append(problems, fmt.Errorf("'%s': %w", list.key, err))
			}
		}
		if list.isLimited && unusable == len(list.addrs) {
			errs = append(errs, problems...)
			continue
		}
		warnings = append(warnings, warningsOf(problems...)...)
	}
	return errs, warnings
}

// missingSource returns an error if addr stands for the addresses in a file or of a program that
// does not exist now, or is on a hung disk.
func missingSource(addr string) error {
	if source, ok := addrlist.ParseSource(addr); ok {
		if err := source.Check(); err != nil {
			if source.IsProgram() {
				// Arguments can contain secrets, and so can a variable before the program.
				addr, _, _ = strings.Cut(addrlist.Redact(addr), " ")
			}
			return fmt.Errorf("%s: %w", addr, err)
		}
	}
	return nil
}
