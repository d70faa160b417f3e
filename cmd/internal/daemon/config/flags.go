package config

import (
	"errors"
	"fmt"
	"strings"
)

// FlagType is the type of a flag's value on the command line.
type FlagType uint8

const (
	FlagText FlagType = iota + 1 // also durations, which this package parses
	FlagNumber
	FlagBool
	FlagList // may be repeated; the tag flag is one of these
)

// Flag is a flag of the command line.
type Flag struct {
	Name  string
	Type  FlagType
	Value string // placeholder for the value in help texts
	Help  string
	// Protects is set if the agent is less safe without the flag: see Config.CheckProtections.
	Protects bool
}

// Flags returns the flags of all keys that have one.
func Flags() []Flag {
	flags := make([]Flag, 0, len(keys))
	for _, k := range keys {
		if k.flag != "" {
			flags = append(flags, Flag{k.flag, k.flagType(), k.value, k.help, k.protects})
		}
	}
	return flags
}

func (k key) flagType() FlagType {
	switch k.kind() {
	case kindNumber:
		return FlagNumber
	case kindBool:
		return FlagBool
	case kindList, kindTags:
		return FlagList
	}
	return FlagText
}

// FromFlags returns the Layer of a command line. lookup returns the value of a flag, a string, int,
// bool or []string according to its FlagType, and whether the flag was set. The error has a line
// for each invalid value.
func FromFlags(lookup func(name string) (any, bool)) (Layer, error) {
	l := make(Layer)
	var errs []error
	for _, k := range keys {
		if k.flag == "" {
			continue
		}
		v, given := lookup(k.flag)
		if !given || (k.kind() == kindDuration && v == "") {
			continue
		}
		v, err := k.fromFlag(v)
		if err != nil {
			err = scriptError("Error: %w", err)
			if k.kind() == kindDuration { // the error does not name the flag
				err = fmt.Errorf("%w\nhint: "+durationHint, err, "-"+k.flag)
			}
			errs = append(errs, err)
			continue
		}
		l[k.name] = v
	}
	return l, errors.Join(errs...)
}

// fromFlag converts the value of a flag to that of its key.
func (k key) fromFlag(v any) (any, error) {
	switch k.kind() {
	case kindBool:
		return v.(bool) != k.negated, nil
	case kindDuration:
		return ParseDuration(v.(string))
	case kindTags:
		return ParseTags(v.([]string))
	}
	return v, nil
}

// ParseTags parses texts of the form "key=value". The key must not be empty; the value may contain
// equals signs. If a key occurs several times, the last value is used.
func ParseTags(texts []string) (map[string]string, error) {
	tags := make(map[string]string)
	for _, text := range texts {
		name, value, found := strings.Cut(text, "=")
		if !found || name == "" {
			return nil, scriptError("Invalid tag: '%s'", text)
		}
		tags[name] = value
	}
	return tags, nil
}

// FlagWarnings returns warnings about flags that probably do not have the intended effect. lookup
// is that of FromFlags.
func FlagWarnings(lookup func(name string) (any, bool)) []string {
	v, _ := lookup("tag")
	list, _ := v.([]string)
	if mistake := tagsMistake(list); mistake != "" {
		return []string{"-tag " + mistake}
	}
	return nil
}

// tagsMistake returns what is probably wrong with texts of the form "key=value", as
// "problem; remedy", or "".
func tagsMistake(texts []string) string {
	tags, _ := ParseTags(texts)
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		if last, ok := tags[name]; ok && last != value {
			return fmt.Sprintf("sets %q more than once, so only the last value is used; set it once", name)
		}
		if i := strings.IndexAny(value, ",; "); i >= 0 && strings.Contains(value[i:], "=") {
			return fmt.Sprintf("has several tags in the value of %q; give each its own flag or list element, or set this one in a file", name)
		}
	}
	return ""
}
