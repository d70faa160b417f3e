package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"serf/agent/journal"
	"serf/agent/shared/file"
)

// secretBytesMax is the maximum size of a file with one secret.
const secretBytesMax = 4096

// Secrets reads the values of keys that should not be on a command line: from separate files, or
// from the environment. The zero value is ready for use. A reload must use the same Secrets as the
// start, because a pipe can be read only once.
type Secrets struct {
	// Env returns the value of an environment variable, or "". nil means an empty environment.
	Env func(name string) string
	// IsCheck reports that this process only checks the configuration for an agent, which may run
	// as another user. It affects only the remedies in warnings.
	IsCheck bool

	pipes  map[string]string // content of paths that are not regular files
	oldEnv bool              // the variable with the former name is in use
	isLate bool              // Fill has returned before
}

// EnvNames returns the names of the variables that Fill reads.
func EnvNames() []string {
	var names []string
	for _, k := range keys {
		for _, name := range []string{k.env, k.oldEnv} {
			if name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// HiddenEnv returns the names of the variables that event handlers must not get, because they
// contain secrets of the agent. Call it after Fill.
func (s *Secrets) HiddenEnv() []string {
	return slices.DeleteFunc(EnvNames(), func(name string) bool {
		return !s.oldEnv && slices.ContainsFunc(keys, func(k key) bool { return k.oldEnv == name })
	})
}

// Fill sets each secret of c that is stored elsewhere: in the file that c names for it or else, if
// c does not have the secret, in the environment. It returns warnings about secrets that others can
// read. After an error, which names the key, c is unchanged.
func (s *Secrets) Fill(c *Config) (warnings []string, err error) {
	defer func() { s.isLate = true }()
	filled := *c
	var errs []error
	for _, k := range keys {
		if k.secretOf == "" {
			continue
		}
		path, target := *k.field(&filled).(*string), keyNamed(k.secretOf)
		value, w, err := s.find(k, target, path, *target.field(&filled).(*string))
		if err != nil {
			errs = append(errs, err)
			continue
		}
		warnings = append(warnings, w...)
		if value != "" {
			*target.field(&filled).(*string) = value
			filled.EncryptKeySeeds = filled.EncryptKeySeeds || target.name == "encrypt_key"
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	*c = filled
	return warnings, nil
}

// find returns the value for target from the file at path, which is the value of the key file, or
// from the environment. It returns "" if the configuration has the secret itself, or if there is
// none.
func (s *Secrets) find(file, target key, path, configured string) (value string, warnings []string, err error) {
	name, env := s.env(target)
	source := target
	if path != "" {
		source = file
	}
	switch {
	case path != "" && configured != "":
		return "", nil, fmt.Errorf("%s and %s cannot be combined", target.displayName(), file.displayName())
	case path == "" && configured == "":
		value, warnings = s.useEnv(target, name, env)
		return value, warnings, s.checkOldEnv(target, env)
	case env != "" && env != configured && (name == target.env || isKey(env)):
		warnings = []string{fmt.Sprintf("ignoring environment variable %s because the configuration sets %s", name, source.displayName())}
	}
	if path == "" {
		return "", warnings, nil
	}
	value, err = s.read(path, target.redactPath)
	if err != nil {
		return "", nil, fmt.Errorf("failed to read %s: %w", file.displayName(), err)
	}
	return value, append(warnings, fileWarnings(os.Geteuid(), s.IsCheck, path)...), nil
}

// env returns the environment variable that is set for k. The current name has priority.
func (s *Secrets) env(k key) (name, value string) {
	for _, name := range []string{k.env, k.oldEnv} {
		if s.Env == nil || name == "" {
			continue
		}
		if value := s.Env(name); value != "" {
			return name, value
		}
	}
	return "", ""
}

// checkOldEnv returns an error if the variable with the former name of k has another key than
// value.
func (s *Secrets) checkOldEnv(k key, value string) error {
	if s.Env == nil || k.oldEnv == "" {
		return nil
	}
	if old := s.Env(k.oldEnv); old != value && isKey(old) {
		return fmt.Errorf("the environment variables %s and %s contain different keys: remove one of them", k.env, k.oldEnv)
	}
	return nil
}

// useEnv returns the value for target from the variable called name. Other programs also use the
// former name, so its value is used only if it is a key.
func (s *Secrets) useEnv(target key, name, value string) (string, []string) {
	switch {
	case value == "" || name == target.env:
		return value, nil
	case !isKey(value):
		return "", []string{"ignoring environment variable " + name + " because it does not contain an encryption key"}
	}
	s.oldEnv = true
	return value, []string{fmt.Sprintf("gossip is encrypted with the key in the environment variable %s, which other programs also use; "+
		"rename it to %s, or remove it if it is not for this agent", name, target.env)}
}

// read returns the content of a file without surrounding white space. Its error quotes the result
// of redact, because path may be the secret itself.
func (s *Secrets) read(path string, redact func(string) string) (string, error) {
	if value, known := s.pipes[path]; known {
		return value, nil
	}
	if s.isLate && file.IsPipe(path) {
		return "", fmt.Errorf("%s: %w", path, file.ErrLatePipe)
	}
	content, err := file.ReadText(redact(path), secretBytesMax)
	if err != nil {
		return "", err
	}
	value := string(bytes.TrimSpace(content))
	if value == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		if s.pipes == nil {
			s.pipes = make(map[string]string)
		}
		s.pipes[path] = value
	}
	return value, nil
}

// fileWarnings returns a warning if all users of the host can read the file, which contains a
// secret. On Windows, the mode of a file says nothing about that. user is the user of this process,
// and isCheck is Secrets.IsCheck.
func fileWarnings(user int, isCheck bool, path string) []string {
	info, err := os.Stat(path)
	if err != nil || runtime.GOOS == "windows" || !info.Mode().IsRegular() || info.Mode().Perm()&0o004 == 0 {
		return nil
	}
	word := journal.ShellWord(path)
	remedy := "run chmod o-rwx " + word
	switch {
	case user == 0 && isCheck:
		// The agent may be one of the other users, and would then no longer start.
		remedy = "if the agent does not run as root, first run chgrp GROUP " + word +
			" with the agent's group; " + remedy
	case user != 0 && user != owner(info):
		// The agent itself may be one of the other users.
		remedy = fmt.Sprintf("run chgrp GROUP %s && chmod 0640 %[1]s, "+
			"where GROUP is the agent's group", word)
	}
	return []string{fmt.Sprintf("%s contains a secret and is readable by all users (mode %#o); %s", path, info.Mode().Perm(), remedy)}
}

// SecretWarnings returns warnings about secrets that others can read: on the command line, in the
// configuration files at paths, and in the files with keys and tokens. c must have been loaded from
// paths and flags. isCheck is Secrets.IsCheck.
func (c Config) SecretWarnings(paths []string, flags Layer, isCheck bool) []string {
	var warnings []string
	for _, k := range keys {
		if flags.hasSecret(k) {
			warnings = append(warnings, fmt.Sprintf("-%s is visible in the process list; use %s instead",
				k.flag, k.alternatives()))
		}
	}
	for _, path := range paths {
		files, _ := filesOf(path) // Load has reported the error
		for _, file := range files {
			w := fileWarnings(os.Geteuid(), isCheck, file)
			if len(w) == 0 {
				continue // perhaps a pipe, which cannot be read twice
			}
			if l, _, err := readConfig(file); err == nil && slices.ContainsFunc(keys, l.hasSecret) {
				warnings = append(warnings, w...)
			}
		}
	}
	for _, path := range []string{c.KeyringFile, c.AuthTokensFile, c.RPCTLSKey, c.HTTPTLSKey} {
		if path != "" {
			warnings = append(warnings, fileWarnings(os.Geteuid(), isCheck, path)...)
		}
	}
	return unique(warnings)
}

// unique returns warnings without duplicates.
func unique[W string | Warning](warnings []W) []W {
	var out []W
	seen := make(map[W]bool)
	for _, w := range warnings {
		if !seen[w] {
			seen[w] = true
			out = append(out, w)
		}
	}
	return out
}

// alternatives lists safer places for the value of k.
func (k key) alternatives() string {
	var places []string
	for _, f := range keys {
		if f.secretOf == k.name {
			places = append(places, "-"+f.flag)
		}
	}
	if k.env != "" {
		places = append(places, k.env+" in the environment")
	}
	return strings.Join(append(places, "or a configuration file"), ", ")
}

// hasSecret reports whether k is a secret, and l contains it.
func (l Layer) hasSecret(k key) bool {
	value, _ := l[k.name].(string)
	return k.secret && value != ""
}

// ReadSecret returns the content of a file with one secret, without surrounding white space. It
// fails if the file is empty or too large for a secret.
func ReadSecret(path string) (string, error) { return new(Secrets).read(path, file.RedactToken) }
