package handler

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/run/runhost"
)

// This file has the filter release:SERVICE, whose scripts install a version for "serf release".

const (
	releaseKind   = "release"
	releasePrefix = releaseKind + ":"
)

// isReleaseFilter reports whether element is meant as a filter for releases.
func isReleaseFilter(element string) bool {
	return element == releaseKind || strings.HasPrefix(element, releasePrefix)
}

// parseRelease parses a handler with a filter for releases. That must be its only filter: any
// other would start the script without a turn, or mix the failures of two services.
func parseRelease(filters, script string) (Handler, error) {
	if strings.Contains(filters, ",") {
		return Handler{}, fmt.Errorf("invalid filters %q: release:SERVICE must be the only filter of its handler", filters)
	}
	_, service, _ := strings.Cut(filters, ":")
	if !isSignedName(service) {
		return Handler{}, fmt.Errorf("release: needs the name of a service, as in release:http, not %q", service)
	}
	if strings.TrimSpace(script) == "" {
		// An empty script would succeed, and so report a version that is not installed.
		return Handler{}, fmt.Errorf("%s needs a script", filters)
	}
	return Handler{Script: script, entries: []entry{{text: filters, signed: true}}, service: service}, nil
}

// checkSoleHandlers returns an error for each further handler of one service or value.
func checkSoleHandlers(handlers []Handler) error {
	var errs []error
	seen := make(map[string]bool)
	for _, h := range handlers {
		if (h.service != "" || h.value != "") && seen[h.filters()] {
			errs = append(errs, fmt.Errorf("%s has more than one handler", h.filters()))
		}
		seen[h.filters()] = true
	}
	return errors.Join(errs...)
}

// ReleaseServices implements runhost.ReleaseScripts.
func (d direct) ReleaseServices() (services []string) {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	for _, q := range d.h.queues {
		if q.handler.service != "" {
			services = append(services, q.handler.service)
		}
	}
	slices.Sort(services)
	return services
}

// findRelease returns the queue of the handler for service, or nil. The caller holds Handlers.mu.
func (d direct) findRelease(service string) *queue {
	for _, q := range d.h.queues {
		if q.handler.has(releasePrefix + service) {
			return q
		}
	}
	return nil
}

// ReserveRelease implements runhost.ReleaseScripts.
func (d direct) ReserveRelease(s runhost.Script) runhost.Slot {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	q := d.findRelease(s.Name)
	if q == nil || d.h.closed {
		return nil
	}
	return d.newSlot(q, s)
}

// CheckRelease implements runhost.ReleaseScripts.
func (d direct) CheckRelease(service string) (isCertain bool, err error) {
	d.h.mu.Lock()
	q := d.findRelease(service)
	d.h.mu.Unlock()
	if q == nil {
		return false, nil
	}
	err = q.handler.Check()
	// In "install || fallback", the failure of the first program need not be that of the script.
	isPlain := !strings.ContainsAny(q.handler.Script, shellSyntax+"\n")
	return isPlain && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)), err
}

// NoteCatchUp implements runhost.ReleaseScripts.
func (d direct) NoteCatchUp(service, failure string) {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	q := d.findRelease(service)
	if q == nil {
		return
	}
	s := &q.results
	if failure == "" {
		q.failedCatchUps, s.FailedInRow = 0, 0
		return
	}
	d.h.counters.failed.Add(1)
	q.failedCatchUps++
	// A failed script has been counted already. A script that has succeeded before its check failed
	// has reset FailedInRow.
	s.FailedInRow = max(s.FailedInRow, q.failedCatchUps)
	s.Failed = max(s.Failed, s.FailedInRow)
	s.Runs = max(s.Runs, s.Failed)
	s.LastError, s.LastFailure = failure, time.Now()
}
