package config

import (
	"fmt"
	"strings"

	"serf/agent/check"
	"serf/agent/internal/idledrain"
)

// protocolWithTags is the first protocol version that announces other tags than the role.
const protocolWithTags = 3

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
	if len(checks) > 0 && c.Protocol < protocolWithTags {
		errs = append(errs, fmt.Errorf("checks need tags, which protocol %d does not have; remove 'protocol'", c.Protocol))
	}
	return errs
}

// ServiceWarnings returns warnings about service checks that cannot pass with the configured tags
// and the programs of this host, and about drains without a check.
func (c Config) ServiceWarnings() (warnings []string) {
	checks, _ := check.Parse(c.Checks) // Resolve reports the error
	tags, _ := c.startTags()
	for _, k := range checks {
		warnings = append(warnings, k.Warnings(tags)...)
		if err := k.ValidateTags(tags); err != nil && c.TagsFile != "" {
			warnings = append(warnings, fmt.Sprintf("%v; remove it from %s, where it has no effect", err, c.TagsFile))
		}
	}
	names := make([]string, len(c.Checks))
	for i, text := range c.Checks {
		names[i], _, _ = strings.Cut(text, "=")
	}
	return append(warnings, idledrain.Warnings(tags, names)...)
}
