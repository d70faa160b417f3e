package daemon

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"serf/agent/doctor"
	"serf/cmd/internal/daemon/config"
)

// This file handles a network in "advertise" that does not select an address of the host now. The
// start then fails. A tunnel may be down only for a moment, so -validate and a reload just warn.

// advertisesNetwork reports whether the value of "advertise" is a network.
func advertisesNetwork(c config.Config) bool {
	network, err := netip.ParsePrefix(c.Advertise)
	return err == nil && network == network.Masked()
}

// withoutNetwork returns c with a value of "advertise" that needs no address in a network.
func withoutNetwork(c config.Config) config.Config {
	if advertisesNetwork(c) {
		c.Advertise = "0.0.0.0"
	}
	return c
}

// networkWarnings returns a warning of the form "PROBLEM; REMEDY" if no address is selected.
func networkWarnings(c config.Config) []string {
	if !advertisesNetwork(c) {
		return nil
	}
	return c.AdvertiseWarnings()
}

// networkError returns the warning of networkWarnings as an error with a hint, or nil.
func networkError(c config.Config) error {
	for _, w := range networkWarnings(c) {
		problem, remedy, _ := strings.Cut(w, "; ")
		return errors.New("Error: " + problem + "\nhint: " + remedy)
	}
	return nil
}

// failNetworkChecks turns the warning of networkWarnings among checks into a failure, for a host
// whose agent is about to start. Its ID keeps package doctor from judging an address that the agent
// would not choose.
func failNetworkChecks(c config.Config, checks []doctor.Check) {
	warnings := networkWarnings(c)
	for i, check := range checks {
		if slices.Contains(warnings, check.Text+"; "+check.Remedy) {
			checks[i].ID, checks[i].Result = "address", doctor.Fail
		}
	}
}
