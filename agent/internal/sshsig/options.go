package sshsig

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// options are the restrictions of a line. The zero value allows everything.
type options struct {
	namespaces    *string // patterns, separated by commas
	after, before time.Time
}

// isOption reports whether field begins with an option of OpenSSH.
func isOption(field string) bool {
	name, _, _ := strings.Cut(strings.ToLower(field), "=")
	name, _, _ = strings.Cut(name, ",")
	return name == "namespaces" || name == "valid-after" || name == "valid-before" || name == "cert-authority"
}

func parseOptions(text string) (o options, err error) {
	if strings.HasSuffix(text, ",") {
		return o, errors.New("the options end with a comma; write them without spaces")
	}
	seen := make(map[string]bool)
	for text != "" && err == nil {
		var option string
		option, text = cutField(text, ",")
		name, value, _ := strings.Cut(option, "=")
		name = strings.ToLower(name)
		if seen[name] {
			return o, fmt.Errorf("the option %s is repeated", name)
		}
		seen[name] = true
		err = o.set(name, value)
	}
	if err == nil && !o.after.IsZero() && !o.before.IsZero() && !o.before.After(o.after) {
		err = errors.New("valid-before must be later than valid-after")
	}
	return o, err
}

func (o *options) set(name, quoted string) (err error) {
	value, ok := unquote(quoted)
	switch {
	case name != "namespaces" && name != "valid-after" && name != "valid-before":
		err = fmt.Errorf("the option %.40q is not supported: want namespaces, valid-after or valid-before", name)
	case !ok:
		err = fmt.Errorf("the value of %s must be in double quotes", name)
	case name == "namespaces":
		o.namespaces = &value
	case name == "valid-after":
		o.after, err = parseTime(value)
	default:
		o.before, err = parseTime(value)
	}
	return err
}

func unquote(text string) (value string, ok bool) {
	value, opened := strings.CutPrefix(text, `"`)
	value, closed := strings.CutSuffix(value, `"`)
	ok = opened && closed && !strings.HasSuffix(value, `\`) && !strings.Contains(strings.ReplaceAll(value, `\"`, ""), `"`)
	return strings.ReplaceAll(value, `\"`, `"`), ok
}

// parseTime parses YYYYMMDD[HHMM[SS]] in the local time zone, or in UTC with the suffix Z or UTC.
func parseTime(text string) (time.Time, error) {
	const layout = "20060102150405"
	digits, zone := text, time.Local
	for _, suffix := range []string{"Z", "UTC"} {
		if rest, ok := strings.CutSuffix(strings.ToUpper(text), suffix); ok {
			digits, zone = rest, time.UTC
		}
	}
	if n := len(digits); n == 8 || n == 12 || n == 14 {
		if t, err := time.ParseInLocation(layout[:n], digits, zone); err == nil && t.Unix() > 0 {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("invalid time %.40q: want YYYYMMDD or YYYYMMDDHHMM[SS], followed by Z for UTC", text)
}

// allow reports whether the options allow a signature in the namespace at the given time.
func (o *options) allow(namespace string, now time.Time) bool {
	now = now.Truncate(time.Second)
	if now.Before(o.after) || !o.before.IsZero() && now.After(o.before) {
		return false
	}
	return o.namespaces == nil || matchList(*o.namespaces, namespace)
}

// matchList reports whether text matches one of the patterns, and none that begins with "!".
func matchList(patterns, text string) (found bool) {
	for pattern := range strings.SplitSeq(patterns, ",") {
		if pattern, negated := strings.CutPrefix(pattern, "!"); match(pattern, text) {
			if negated {
				return false
			}
			found = true
		}
	}
	return found
}

// match reports whether text matches pattern, in which only * and ? are special.
func match(pattern, text string) bool {
	p, t := 0, 0
	star, starText := -1, 0 // the last star, and the end of the text that it has matched
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, starText = p, t
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == text[t]):
			p, t = p+1, t+1
		case star >= 0:
			starText++
			p, t = star+1, starText
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}
