package config

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check"
	"serf/membership"
)

// serviceErrors returns the errors of the service checks and their settings.
func (c Config) serviceErrors() []error {
	checks, err := check.Parse(c.Checks)
	errs := []error{err}
	for _, k := range checks {
		errs = append(errs, k.ValidateTags(c.Tags))
	}
	if c.CheckInterval < check.IntervalMin {
		errs = append(errs, fmt.Errorf("invalid check_interval %v: want at least %v", c.CheckInterval, check.IntervalMin))
	}
	if len(checks) > 0 && c.Protocol < membership.ProtocolWithTags {
		errs = append(errs, fmt.Errorf("checks need tags, which protocol %d does not support; remove 'protocol'", c.Protocol))
	}
	return errs
}

// ServiceWarnings returns warnings about service checks that cannot pass with the configured tags
// and the programs of this host, and about tags of services that have no effect.
func (c Config) ServiceWarnings() []Warning {
	checks, _ := check.Parse(c.Checks) // Resolve reports the error
	start, err := c.startTags()
	if err != nil {
		return notChecked("the services, whose tags are in the tags file", err)
	}
	if !start.isKnown {
		return nil // a tag that seems to be missing may be in the file
	}
	tags := start.tags
	var looks []look
	for _, k := range checks {
		looks = append(looks, func() []Warning {
			warnings := k.Warnings(tags)
			if err := k.ValidateTags(tags); err != nil && c.TagsFile != "" {
				warnings = append(warnings,
					fmt.Errorf("%w; remove it from %s, where it has no effect", err, c.TagsFile))
			}
			return warningsOf(warnings...)
		})
	}
	warnings := allWarnings("the check programs", looks)
	names := make([]string, len(c.Checks))
	for i, text := range c.Checks {
		names[i], _, _ = strings.Cut(text, "=")
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if mistake := serviceTagMistake(key, tags, names); mistake != "" {
			warnings = append(warnings, Warning{Text: fmt.Sprintf("the tag %q %s", key, mistake)})
		}
	}
	return append(warnings, AsWarnings(check.IdleDrainWarnings(tags, names)...)...)
}

// serviceTagMistake returns why a tag that is plainly meant for a service has no effect, as
// "problem; remedy", or "". checked has the names of the checks. Other tags can have any value,
// such as port_range=1-9 or mount=rw,size=1.
func serviceTagMistake(key string, tags map[string]string, checked []string) string {
	for _, name := range checked {
		drain := servicetag.Name(name).DrainKey()
		_, isDrained := tags[drain]
		// check.IdleDrainWarnings reports a mistyped name of the service.
		prefix, hasName := strings.CutSuffix(key, name)
		if hasName && !isDrained && strings.EqualFold(strings.TrimRight(prefix, "-_.: "), "drain") {
			return "does not drain anything; use " + drain
		}
	}
	name, isPort := servicetag.CutPortKey(key)
	parts := strings.FieldsFunc(tags[key], func(r rune) bool { return strings.ContainsRune(",; ", r) })
	for _, part := range parts[min(1, len(parts)):] {
		inner, value, isTag := strings.Cut(part, "=")
		// A value such as http=80,https=443 is a list of its own.
		followsPort := isPort && !strings.Contains(parts[0], "=")
		if isTag && (followsPort || len(servicetag.Tags{inner: value}.Services()) > 0) {
			return "has another tag in its value; give each tag its own flag or JSON key"
		}
	}
	if !isPort || slices.Contains(checked, name) { // the check reports that it is paused
		return ""
	}
	number := strings.TrimSuffix(strings.TrimSuffix(tags[key], "/tcp"), "/udp")
	if _, port, err := net.SplitHostPort(number); err == nil {
		number = port
	}
	_, isValid := servicetag.ParsePort(tags[key])
	_, hasPort := servicetag.ParsePort(number)
	// Only the name tells port_http=80a from a tag such as port_speed=10g.
	isWebPort := (name == "http" || name == "https") && strings.ContainsAny(tags[key], "0123456789")
	if !isValid && (hasPort || isWebPort) {
		return "does not announce a service; use just the port number"
	}
	return ""
}
