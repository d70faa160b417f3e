package sshsig

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// options are the restrictions of a line. The zero value allows everything.
type options struct {
	namespaces    *string // patterns, separated by commas
	after, before time.Time
}

// isOption reports whether field contains an option of an allowed signers or authorized keys file.
func isOption(field string) bool {
	for option := range strings.SplitSeq(strings.ToLower(field), ",") {
		name, value, _ := strings.Cut(option, "=")
		if strings.HasPrefix(value, `"`) || slices.Contains(optionNames, name) {
			return true
		}
	}
	return false
}

// optionNames are the options that restrict a key, except those of sshd that need a value.
var optionNames = []string{
	"namespaces", "valid-after", "valid-before", "cert-authority", "restrict", "verify-required",
	"no-agent-forwarding", "no-port-forwarding", "no-pty", "no-user-rc", "no-x11-forwarding",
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
			return o, fmt.Errorf("the option %s appears more than once", name)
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
		o.namespaces, err = &value, checkExclusions(value)
	case name == "valid-after":
		o.after, err = parseTime(value)
	default:
		o.before, err = parseTime(value)
	}
	return err
}

// checkExclusions rejects an exclusion that has no effect, as in "serf:*, !serf:sh" or
// "serf:*,!sh". OpenSSH ignores it, and allows the handler.
func checkExclusions(patterns string) error {
	for pattern := range strings.SplitSeq(patterns, ",") {
		excluded, negated := strings.CutPrefix(strings.TrimSpace(pattern), "!")
		switch {
		case !negated:
			// The pattern is not an exclusion.
		case strings.ContainsFunc(pattern, unicode.IsSpace):
			return fmt.Errorf("%.40q excludes nothing: write namespaces without spaces", pattern)
		case !mayMatchHandler(excluded) && allPatternsAreForHandlers(patterns):
			return fmt.Errorf("%.40q excludes nothing: the namespace of a handler is serf:NAME", pattern)
		}
	}
	return nil
}

// mayMatchHandler reports whether pattern begins like the namespace of a handler.
func mayMatchHandler(pattern string) bool {
	literal, _, hasWildcard := strings.Cut(strings.ReplaceAll(pattern, "?", "*"), "*")
	return strings.HasPrefix(literal, "serf:") || (hasWildcard && strings.HasPrefix("serf:", literal))
}

// allPatternsAreForHandlers reports whether the list allows no namespace of another program, as
// "*,!git" does.
func allPatternsAreForHandlers(patterns string) bool {
	return !slices.ContainsFunc(strings.Split(patterns, ","), func(pattern string) bool {
		return !strings.HasPrefix(pattern, "!") && !strings.HasPrefix(pattern, "serf:")
	})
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

const timeLayout = time.DateTime + " MST"

// obstacle completes "the line" with why the options do not allow a signature in the namespace at
// the given time. It returns "" if they do.
func (o *options) obstacle(namespace string, now time.Time) string {
	now = now.Truncate(time.Second)
	switch {
	case now.Before(o.after):
		return "is not valid before " + o.after.Format(timeLayout)
	case !o.before.IsZero() && now.After(o.before):
		return "expired at " + o.before.Format(timeLayout)
	case o.namespaces != nil && !matchList(*o.namespaces, namespace):
		return fmt.Sprintf("has namespaces=%.60q, which does not allow %s", *o.namespaces, namespace)
	}
	return ""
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
