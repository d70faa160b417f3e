package config

import (
	"reflect"
	"time"
)

// key describes one setting.
type key struct {
	name  string            // in a file; "mdns.interface" is the key interface of the object mdns
	flag  string            // on the command line; empty: files only
	value string            // placeholder for the value in help texts; empty: the default value
	help  string            // description for help texts and the manual
	field func(*Config) any // *string, *int, *bool, *time.Duration, *[]string or *map[string]string

	negated    bool // the flag means the opposite of the key
	reloadable bool // a reload applies the key
	zero       bool // a duration of 0 is a value; for other keys it means "not set"

	// protects is set if the agent is less safe without the key: see CheckProtections.
	protects bool

	secret   bool   // must not be printed; see Secrets
	env      string // environment variable for the secret, used if no other source has it
	oldEnv   string // former name of env; other programs use it too, so it must contain a key
	secretOf string // the value is the path of a file with the secret of this key

	// redact replaces a secret that was given instead of a path. Default for paths: file.Redact.
	redact func(path string) string
	// writes is set for a file that the agent writes. It has the suffixes that lead from the path
	// to the file itself, its temporary forms and its message counts.
	writes []string
}

// isPath reports whether the value of k is the path of a file.
func (k key) isPath() bool { return k.value == "path" }

// keyNamed returns the key with the given name. It panics if there is none.
func keyNamed(name string) key {
	for _, k := range keys {
		if k.name == name {
			return k
		}
	}
	panic("config: no key " + name)
}

// in returns the field of k in c.
func (k key) in(c *Config) reflect.Value { return reflect.ValueOf(k.field(c)).Elem() }

// kind is the type of a key's values.
type kind uint8

const (
	kindText kind = iota + 1
	kindNumber
	kindBool
	kindDuration
	kindList
	kindTags
)

// typesOnly provides the types of fields. It is neither read nor written.
var typesOnly Config

// kind returns the type of the values of k.
func (k key) kind() kind {
	switch k.field(&typesOnly).(type) {
	case *string:
		return kindText
	case *int:
		return kindNumber
	case *bool:
		return kindBool
	case *time.Duration:
		return kindDuration
	case *[]string:
		return kindList
	case *map[string]string:
		return kindTags
	}
	panic("config: key " + k.name + " has a field of an unknown type")
}
