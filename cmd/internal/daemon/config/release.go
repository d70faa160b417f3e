package config

import (
	"fmt"
	"slices"
	"strings"
)

// releasePrefix begins the filter of a handler for "serf release". Such a handler has no other.
const releasePrefix = "release:"

// ReleaseServices returns the sorted services that have a handler with the filter release:SERVICE.
func (c Config) ReleaseServices() (services []string) {
	for _, text := range c.EventHandlers {
		filters, _, hasFilters := strings.Cut(text, "=")
		service, isRelease := strings.CutPrefix(filters, releasePrefix)
		if hasFilters && isRelease && !strings.Contains(service, ",") {
			services = append(services, service)
		}
	}
	slices.Sort(services)
	return services
}

// releaseErrors returns an error for each setting that a release handler lacks.
func (c Config) releaseErrors() (errs []error) {
	for _, service := range c.ReleaseServices() {
		needs := func(what string) {
			errs = append(errs, fmt.Errorf("the handler %s%s needs %s", releasePrefix, service, what))
		}
		if !slices.ContainsFunc(c.Checks, func(text string) bool { return strings.HasPrefix(text, service+"=") }) {
			needs(fmt.Sprintf("a check named %q in 'checks' (-check)", service))
		}
		if c.ReleaseFile == "" {
			needs("release_file to be set, for example to /var/lib/serf/releases.json")
		}
		if c.AllowedSignersFile == "" {
			needs("allowed_signers_file")
		}
	}
	return errs
}
