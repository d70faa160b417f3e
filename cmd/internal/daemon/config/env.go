package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"serf/agent/shared/addrlist"
	"serf/agent/shared/file"
)

// EnvPrefix is the start of the names of all environment variables that configure an agent. Those
// of event handlers and of commands have other names.
const EnvPrefix = "SERF_AGENT_"

// Variables that name configuration files and directories.
const (
	envConfigFile = EnvPrefix + "CONFIG_FILE"
	envConfigDir  = EnvPrefix + "CONFIG_DIR"
)

// Environment contains the settings of the environment variables of an agent.
type Environment struct {
	// Paths are configuration files and directories.
	Paths []string
	// Values contains all other settings except secrets, which Secrets finds.
	Values Layer
}

// variable returns the name of the environment variable for k.
func (k key) variable() string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(k.name, ".", "_"))
}

// Variables returns the names of all environment variables that configure an agent.
func Variables() []string {
	names := []string{envConfigFile, envConfigDir}
	for _, k := range keys {
		names = append(names, k.variable())
	}
	return names
}

// FromEnv returns the settings of environment variables. getenv returns the value of a variable, or
// "" if it is not set. The error has a line for each invalid value.
func FromEnv(getenv func(name string) string) (Environment, error) {
	env := Environment{Values: make(Layer)}
	var errs []error
	for _, name := range []string{envConfigFile, envConfigDir} {
		text := getenv(name)
		if strings.HasPrefix(strings.TrimSpace(text), "{") {
			text = file.Redact(text) // the parts of a configuration would look like paths
		}
		paths, err := parseList(text, false)
		env.Paths, errs = append(env.Paths, paths...), append(errs, envError(name, err))
	}
	for _, k := range keys {
		text := getenv(k.variable())
		if k.secret || strings.TrimSpace(text) == "" {
			continue
		}
		v, err := k.parse(text)
		if err != nil {
			errs = append(errs, envError(k.variable(), err))
			continue
		}
		env.Values[k.name] = v
	}
	return env, errors.Join(errs...)
}

func envError(name string, err error) error {
	return prefixed("invalid environment variable "+name, err)
}

// parse returns the value of k in the text of an environment variable.
func (k key) parse(text string) (any, error) {
	switch k.kind() {
	case kindNumber:
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("%q is not a number", text)
		}
		return n, nil
	case kindBool:
		on, err := strconv.ParseBool(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("%q is neither true nor false", text)
		}
		return on, nil
	case kindDuration:
		d, err := ParseDuration(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("%q is not a duration such as 500ms, 30s or 1h30m", text)
		}
		return d, nil
	case kindList:
		list, err := parseList(text, k.name == "event_handlers" || k.name == "checks")
		if k.hasJoinAddrs() {
			list = rejoinQuotedSettings(list)
		}
		return list, err
	case kindTags:
		return parseTags(text)
	}
	return strings.TrimSpace(text), nil
}

// parseList returns the entries of a JSON array, or of a text with one entry per line. Lines are
// also split at commas, except those with a command that may contain some: event handlers,
// checks, and "exec:" if the text has several lines or ends in a line break.
func parseList(text string, handlers bool) ([]string, error) {
	if start, found := strings.CutPrefix(strings.TrimSpace(text), "["); found {
		start = strings.TrimSpace(start) // an IPv6 address in brackets is not an array
		if strings.HasPrefix(start, `"`) || start == "]" {
			var list []string
			err := unmarshalStrings(text, &list)
			return list, prefixed("want a JSON array of strings", err)
		}
	}
	var list []string
	byLine := strings.Contains(text, "\n")
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		entries := []string{line}
		if !handlers && !(byLine && strings.HasPrefix(line, "exec:")) {
			entries = strings.Split(line, ",")
		}
		for _, e := range entries {
			e = strings.TrimSpace(e)
			if e != "" {
				list = append(list, e)
			}
		}
	}
	return list, nil
}

func (k key) hasJoinAddrs() bool { return strings.HasSuffix(k.name, "_join") }

// rejoinQuotedSettings undoes the splitting at commas within a quoted setting for a cloud, as in
// api_token="a,b". The log would otherwise show the rest of the secret as an address of its own.
func rejoinQuotedSettings(addrs []string) []string {
	for i := 0; i < len(addrs); i++ {
		for _, quote := range []string{`"`, "'"} {
			isUnpaired := func(addr string) bool { return strings.Count(addr, quote)%2 == 1 }
			if !addrlist.HasSettings(addrs[i]) || !isUnpaired(addrs[i]) {
				continue
			}
			end := i + 2 + slices.IndexFunc(addrs[i+1:], isUnpaired) // i+1 if the quote stays open
			addrs = slices.Replace(addrs, i, end, strings.Join(addrs[i:end], ","))
		}
	}
	return addrs
}

// unmarshalStrings decodes a JSON array or object of strings. The error for another type omits
// the position, which would read "cannot unmarshal number into .1".
func unmarshalStrings(text string, to any) error {
	err := json.Unmarshal([]byte(text), to)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return &json.UnmarshalTypeError{Value: mismatch.Value, Type: mismatch.Type}
	}
	return err
}

// parseTags returns the tags of a JSON object or of a list of the form "key=value,key=value".
func parseTags(text string) (map[string]string, error) {
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		var tags map[string]string
		err := unmarshalStrings(text, &tags)
		return tags, prefixed("want a JSON object of strings", err)
	}
	list, err := parseList(text, false)
	if err != nil {
		return nil, err
	}
	tags, err := ParseTags(list)
	if err != nil {
		return nil, fmt.Errorf(`%w; want key=value,key=value or {"key": "value"}`, err)
	}
	return tags, nil
}

// ofKubernetes matches the variables, without EnvPrefix, that Kubernetes creates in each container
// for a Service whose name is serf-agent or starts with it.
var ofKubernetes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?)=` +
		`|^(\w+_)?PORT_\d+_[A-Z]+(_PROTO|_PORT|_ADDR)?=` +
		`|^(\w+_)?PORT=[a-z]+://`)
})

// UnknownVariables returns warnings about the variables in environ, a list of "NAME=VALUE", that
// look like settings of an agent but are none.
func UnknownVariables(environ []string) []string {
	known := Variables()
	var warnings []string
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		rest, found := strings.CutPrefix(v, EnvPrefix)
		if !found || value == "" || slices.Contains(known, name) || ofKubernetes().MatchString(rest) {
			continue
		}
		w := fmt.Sprintf("ignoring unknown environment variable %q", name)
		if meant := suggestVariable(strings.ToLower(name[len(EnvPrefix):])); meant != "" {
			w += "; did you mean " + meant + "?"
		}
		warnings = append(warnings, w)
	}
	slices.Sort(warnings)
	return warnings
}

// EnvWarnings returns warnings about the variables in environ, a list of "NAME=VALUE", that have no
// effect on c or probably not the intended one. It includes those of UnknownVariables.
func (c Config) EnvWarnings(environ []string) []string {
	var warnings []string
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		if !strings.HasPrefix(strings.ToUpper(name), "SERF_") {
			continue
		}
		for _, k := range keys {
			switch {
			case name == k.variable():
				if mistake := k.envMistake(value); mistake != "" {
					warnings = append(warnings, "environment variable "+name+" "+mistake)
				}
			// Start scripts have variables of their own with such names, and pass them as flags.
			case value != "" && k.resembles(name) && c.seemsUnset(k, name, value):
				warning := fmt.Sprintf("ignoring environment variable %s; did you mean %s?", name, k.variable())
				if k.negated && name == k.flagVariable() {
					warning += " It takes the opposite value."
				}
				warnings = append(warnings, warning)
			}
		}
	}
	slices.Sort(warnings)
	return append(warnings, UnknownVariables(environ)...)
}

// seemsUnset reports whether k has its default in c, so that no start script has passed value as
// the flag of k. It returns false if c has that value anyway.
func (c Config) seemsUnset(k key, name, value string) bool {
	// A start script may use the variable as a switch, as in SERF_JOIN=no.
	if slices.Contains([]string{"false", "no", "off"}, strings.ToLower(value)) {
		if k.kind() != kindBool {
			return false
		}
		value = "false"
	}
	if v, err := k.parse(value); err == nil {
		if k.negated && name == k.flagVariable() {
			v = !v.(bool)
		}
		if reflect.DeepEqual(v, k.in(&c).Interface()) {
			return false
		}
	}
	defaults := Default()
	switch k.name {
	case "leave_timeout": // its default depends on other keys
		defaults.LeaveTimeout = c.defaultLeaveTimeout()
	case "node_name":
		if c.NodeName != "" {
			_ = defaults.SetDefaultNodeName() // without a host name, c.NodeName is not the default
		}
	case "tags":
		if name == k.flagVariable() && !strings.Contains(value, "=") {
			return false // SERF_TAG may name the version of an image
		}
	case "encrypt_key": // a script may have written the key to a file, or use the variable as a switch
		isOn, err := strconv.ParseBool(value)
		return (isOn || err != nil) && c.EncryptKey == "" && c.EncryptKeyFile == "" && !exists(c.KeyringFile)
	case "start_join":
		return value != "0" && len(c.StartJoin) == 0 && !seemsPassed(value, c.RetryJoin)
	}
	return equal(k.field(&c), k.field(&defaults))
}

// seemsPassed reports whether a start script may have derived addrs from value: by splitting it, by
// adding a port, or by resolving a host name.
func seemsPassed(value string, addrs []string) bool {
	isIP := func(addr string) bool {
		_, ok := literalIP(addr)
		return ok
	}
	hasOnlyNames := !slices.ContainsFunc(strings.Fields(strings.ReplaceAll(value, ",", " ")), isIP)
	return slices.ContainsFunc(addrs, func(addr string) bool {
		return hasAddress(value, addr) || hasAddress(addr, value) || (hasOnlyNames && isIP(addr))
	})
}

// hasAddress reports whether text contains addr, other than as part of a longer name or number.
func hasAddress(text, addr string) bool {
	matches, _ := regexp.MatchString(`(^|[^\w.-])`+regexp.QuoteMeta(addr)+`($|[^\w.-])`, text)
	return matches
}

// flagVariable returns the name that a user would guess from the flag of k, such as SERF_JOIN for
// -join, or "" if k has no flag.
func (k key) flagVariable() string {
	if k.flag == "" {
		return ""
	}
	return "SERF_" + strings.ToUpper(strings.ReplaceAll(k.flag, "-", "_"))
}

// resembles reports whether name is the variable of k in another case or without "AGENT_", or is
// named after the flag of k. Commands read the variables that begin with SERF_RPC_.
func (k key) resembles(name string) bool {
	short := strings.Replace(k.variable(), "_AGENT", "", 1)
	hasOtherCase := strings.EqualFold(name, k.variable()) && !strings.HasPrefix(name, EnvPrefix)
	lacksAgent := name == short || name == k.flagVariable()
	isRead := name == k.oldEnv || strings.HasPrefix(name, "SERF_RPC_")
	return hasOtherCase || (lacksAgent && !isRead)
}

// envMistake returns what is probably wrong with the text of the variable of k, as
// "problem; remedy", or "".
func (k key) envMistake(text string) string {
	switch {
	case isQuoted(strings.TrimSpace(text)) && k.name != "event_handlers": // a shell removes those
		return "is in quotation marks, which are part of the value; remove them, for example from the environment file"
	case strings.Contains(text, " #") && !k.secret && k.name != "event_handlers":
		return "seems to end with a comment, which is part of the value; put the comment on its own line"
	case k.kind() == kindTags && !strings.HasPrefix(strings.TrimSpace(text), "{"):
		list, _ := parseList(text, false)
		return tagsMistake(list)
	case k.hasJoinAddrs() && splitsCommand(text):
		return `has a comma after "exec:", which ends the command; write a JSON array, such as ["exec:/bin/list a,b"]`
	}
	return ""
}

// splitsCommand reports whether parseList ends a command at a comma that is possibly one of its
// arguments, because no IP address and no list follows.
func splitsCommand(text string) bool {
	list, _ := parseList(text, false)
	if strings.Contains(text, "\n") || json.Valid([]byte(text)) {
		return false
	}
	for i := 1; i < len(list); i++ {
		_, isIP := literalIP(list[i])
		_, isSource := addrlist.ParseSource(list[i])
		isList := isSource || strings.HasPrefix(list[i], "dns+") || strings.HasPrefix(list[i], "srv+")
		if strings.HasPrefix(list[i-1], "exec:") && strings.Contains(list[i-1], " ") && !isIP && !isList {
			return true
		}
	}
	return false
}

// suggestVariable returns the variable that was probably meant by name, which is in lower case and
// without EnvPrefix, or "".
func suggestVariable(name string) string {
	switch name {
	case "config", "config_files", "config_path":
		return envConfigFile
	case "config_dirs", "config_directory":
		return envConfigDir
	case "port", "bind_port":
		name = "bind"
	}
	k := suggestKey(name)
	if k == "" {
		k = suggestKey(strings.ReplaceAll(name, "_", "-")) // a flag
	}
	if k == "" {
		return ""
	}
	return keyNamed(k).variable()
}
