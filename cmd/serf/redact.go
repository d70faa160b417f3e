package main

import (
	"errors"
	"flag"
	"os"
	"slices"
	"strconv"
	"strings"

	"serf/agent/shared/file"
	"serf/cmd/internal/secret"
)

// This file replaces a secret that a command got instead of the path of its file. That happens
// before the value is used, so that no error or hint can quote it. Package config does the same for
// the settings of an agent.

// secretPaths has the flags that name a file with a secret or a certificate. Some have a variable.
var secretPaths = map[string]func(path string) string{
	"identity": redactIdentity, "i": redactIdentity, "key-file": file.Redact, "rpc-auth-file": file.RedactToken,
	"rpc-tls-ca": file.Redact, "rpc-tls-cert": file.Redact, "rpc-tls-key": file.Redact,
}

// secretFlags are the flags that take a secret itself.
var secretFlags = []string{"rpc-auth", "encrypt", "install", "use", "remove", "rotate", "expect"}

// hiddenValue stands in for a value that may be a secret.
const hiddenValue = "<hidden>"

// takesSecret reports whether the named flag takes a secret or its path.
func takesSecret(name string) bool {
	return slices.Contains(secretFlags, name) || secretPaths[name] != nil
}

// redactIdentity is file.Redact for an SSH key. If that is in ssh-agent, only its public part need
// be in a file.
func redactIdentity(path string) string {
	if _, err := os.Stat(path + ".pub"); err == nil {
		return path
	}
	return file.Redact(path)
}

// redactFlags replaces the secrets in the parsed flags of a command other than agent.
func redactFlags(set *flag.FlagSet) {
	set.Visit(func(f *flag.Flag) {
		if redact := secretPaths[f.Name]; redact != nil {
			_ = f.Value.Set(redact(f.Value.String())) // a text flag accepts any value
		}
	})
}

// redactArguments hides the values of flags for secrets among the arguments of a command that
// quotes its arguments in errors. In "serf join HOST -rpc-auth=TOKEN", the flag counts as an
// address, which the agent would also log.
func redactArguments(set *flag.FlagSet) {
	args := set.Args()
	for i, arg := range args {
		dashed, _, hasValue := strings.Cut(arg, "=")
		name := strings.TrimLeft(dashed, "-")
		switch {
		case name == dashed || set.Lookup(name) == nil || !takesSecret(name):
			// The argument is not a flag for a secret.
		case hasValue:
			args[i] = dashed + "=" + hiddenValue
		case i+1 < len(args):
			args[i+1] = hiddenValue
		}
	}
}

// variable returns the value of the environment variable of a flag, without a secret in place of a
// path.
func (p *program) variable(flag string) string {
	value := p.getenv(variableOf(flag))
	if redact := secretPaths[flag]; redact != nil {
		return redact(value)
	}
	return value
}

// noteSecrets finds the secrets in the arguments and variables of a command, wherever they are.
func (p *program) noteSecrets(args []string) {
	p.hidden = new(secret.Filter)
	command, _, _ := split(args)
	previous := ""
	for _, arg := range args {
		name, value, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case name == "rpc-auth" && hasValue:
			p.hidden.Add(value)
		case previous == "rpc-auth":
			p.hidden.Add(arg)
		case command != "keys" || strings.HasPrefix(name, "rpc-") || strings.HasPrefix(previous, "rpc-"):
			p.hidden.Scan(arg) // the remedies of serf keys name its keys
		}
		previous = ""
		if !hasValue && strings.HasPrefix(arg, "-") {
			previous = name
		}
	}
	for _, v := range p.environ {
		switch name, value, _ := strings.Cut(v, "="); {
		case !strings.HasPrefix(name, "SERF_"):
			// The variable is not meant for serf.
		case strings.HasSuffix(name, "_RPC_AUTH"):
			p.hidden.Add(value)
		case command != "keys" || strings.Contains(name, "_RPC_"):
			p.hidden.Scan(value)
		}
	}
}

// redactParseError returns err, an error of the flag parser, without a key that it quotes.
func redactParseError(err error) error {
	text := err.Error()
	// Such a key begins with dashes, so it is read as a flag if its own flag is missing or empty.
	if strings.Contains(text, "PRIVATE KEY") {
		return errors.New("bad flag syntax: an argument looks like a private key; pass the path to the key file instead")
	}
	// A list of arguments may have "-encrypt KEY" as one element, or a dash too many.
	if before, arg, found := strings.Cut(text, ": -"); found {
		end := strings.IndexAny(arg, " =")
		if end >= 0 && takesSecret(strings.TrimLeft(arg[:end], "-")) {
			return errors.New(before + ": -" + arg[:end+1] + hiddenValue)
		}
	}
	// The key was given to the wrong flag, as in "serf keys -list=KEY".
	_, rest, _ := strings.Cut(text, " value ")
	quoted, _ := strconv.QuotedPrefix(rest)
	if value, _ := strconv.Unquote(quoted); file.Redact(value) != value {
		return errors.New(strings.ReplaceAll(text, quoted, secret.Hidden))
	}
	return err
}
