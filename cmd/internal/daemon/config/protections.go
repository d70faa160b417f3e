package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"serf/agent/journal"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/file"
)

// This file finds protections, such as a key or a token, that the operator has tried to set without
// effect. If all hosts share the mistake, the cluster works, so a warning would go unnoticed.

// CheckProtections returns an error for each protection that c lacks although the input names it:
// in a flag or variable without a value, in a misspelled variable, or in text that Load has
// skipped. environ is a list of "NAME=VALUE". unread are the files and directories that the input
// names in a way that has no effect. Call it after Secrets.Fill.
//
// An empty value in a file is valid, because templates list the keys that they do not use.
func (c Config) CheckProtections(flags Layer, environ, unread []string) error {
	skipped := slices.Clone(c.skipped)
	for _, path := range unread {
		found, _ := diskwait.Look(path, func() []skippedProtection { return protectionsAt(path) }) // none on a hung disk
		skipped = append(skipped, found...)
	}
	var errs []error
	fail := func(problem, hint string) {
		errs = append(errs, withHints(fmt.Errorf("%s, so the agent would run without that protection", problem), hint))
	}
	for _, k := range keys {
		if !k.protects || c.hasProtection(k) {
			continue
		}
		if flags[k.name] != nil {
			fail("-"+k.flag+" is empty or ignored", fmt.Sprintf("check for an unset variable, or a stray argument "+
				`before the flag; if it is optional, write ${VALUE:+-%s="$VALUE"}`, k.flag))
		}
		for _, v := range environ {
			switch name, value, _ := strings.Cut(v, "="); {
			case name == k.variable():
				fail("the environment variable "+name+" is empty", "set the variable, or remove it")
			case k.isMeantBy(name, value):
				fail("the environment variable "+journal.QuoteUnprintable(name)+" is ignored", "rename it to "+k.variable()+", or remove it")
			}
		}
		for _, s := range skipped {
			if s.key == k.name {
				fail(fmt.Sprintf("'%s' in %s is ignored", k.name, journal.QuoteUnprintable(s.path)), s.remedy)
			}
		}
	}
	return errors.Join(errs...)
}

// hasProtection reports whether c has a value for k or for a key that replaces it, or lacks the
// listener that k protects.
func (c Config) hasProtection(k key) bool {
	switch k.name {
	case "encrypt_key", "encrypt_key_file", "keyring_file":
		return c.EncryptKey != "" || c.KeyringFile != ""
	case "rpc_auth_file":
		return c.RPCAuth != ""
	case "rpc_anonymous", "rpc_other_users":
		if c.RPCAuth != "" && !c.RPCAuthOptional && c.RPCAnonymous == "" {
			return true // each client needs a token
		}
	}
	return !k.in(&c).IsZero() || (strings.HasPrefix(k.name, "http_") && c.HTTPAddr == "")
}

// isMeantBy reports whether a variable that the agent does not read is probably meant to set k.
func (k key) isMeantBy(name, value string) bool {
	if !strings.HasPrefix(strings.ToUpper(name), "SERF_") {
		return false
	}
	rest, hasPrefix := strings.CutPrefix(name, EnvPrefix)
	isTypo := hasPrefix && !slices.Contains(Variables(), name) && suggestVariable(strings.ToLower(rest)) == k.variable()
	isGuess := guessedKey(name) == k.name
	// A start script may use such a variable as a switch, or pass a file only if it exists.
	isOff := slices.Contains([]string{"", "0", "false", "no", "off", "none"}, strings.ToLower(value))
	return (isTypo || isGuess || k.resembles(name)) && !isOff && (!k.isPath() || exists(value))
}

// guessedKey returns the protection that the name of a variable describes in other words than the
// agent's, as SERF_ENCRYPTION_KEY does, or "". SERF_KEY and SERF_RPC_TOKEN may be for commands.
func guessedKey(variable string) string {
	name, isFile := strings.CutSuffix(variable, "_FILE")
	key := map[string]string{
		"SERF_ENCRYPTION_KEY": "encrypt_key", "SERF_AGENT_ENCRYPTION_KEY": "encrypt_key",
		"SERF_GOSSIP_KEY": "encrypt_key", "SERF_AGENT_GOSSIP_KEY": "encrypt_key",
		"SERF_AGENT_KEY": "encrypt_key", "SERF_AGENT_SECRET_KEY": "encrypt_key",
		"SERF_AGENT_TOKEN": "rpc_auth", "SERF_AGENT_RPC_TOKEN": "rpc_auth", "SERF_AGENT_AUTH_TOKEN": "rpc_auth",
	}[name]
	if key != "" && isFile {
		return key + "_file"
	}
	return key
}

// skippedProtection is a protection in text that Load has skipped.
type skippedProtection struct{ key, path, remedy string }

// assignment matches a name and the start of its value in JSON, YAML, TOML and similar formats.
var assignment = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(\w+)["']?\s*[:=]\s*["']?([^\s"',{}]+)`)
})

// protectionsIn returns the protections that have a value in the file at path, outside of comments.
func protectionsIn(path, remedy string) (found []skippedProtection) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil // a pipe cannot be read again
	}
	text, _ := file.ReadText(path, FileBytesMax) // nothing is known about a file that cannot be read
	named := make(map[string]bool)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || strings.ContainsAny(line[:1], "#;/") {
			continue
		}
		for _, match := range assignment().FindAllStringSubmatch(line, -1) {
			if match[2] != "null" {
				named[strings.ToLower(match[1])] = true
			}
		}
	}
	for _, k := range keys {
		if k.protects && named[k.name] {
			found = append(found, skippedProtection{k.name, path, remedy})
		}
	}
	return found
}

const passRemedy = "pass that file with -config-file, and check for an unset variable or a stray argument before that flag"

// protectionsAt is protectionsIn for a file or directory that Load was not given.
func protectionsAt(path string) (found []skippedProtection) {
	paths, _ := filesOf(path) // a stray argument need not be a path
	for _, path := range paths {
		found = append(found, protectionsIn(path, passRemedy)...)
	}
	return found
}
