package render

import (
	"context"
	"fmt"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/check/attempt"
	"serf/cmd/internal/render/serverlist"
)

// This file tests -check on servers that are announced as working, and warns about a check that
// fails there while that does no harm yet.

// furtherNamesMax limits the servers that a warning names after the first.
const furtherNamesMax = 4

// sampleResult is the result of one attempt for a serverlist.Sampler.
type sampleResult struct {
	service string
	server  serverlist.Server
	attempt.Result
}

func newSamplers(c checks, t timing) map[string]*serverlist.Sampler {
	samplers := make(map[string]*serverlist.Sampler, len(c))
	for name := range c {
		samplers[name] = &serverlist.Sampler{Interval: t.sample, FirstOnly: c.isTCP(name)}
	}
	return samplers
}

// startSamples starts the attempts that are due. Their results arrive at c.samples.
func (c *checker) startSamples(ctx context.Context, now time.Time, samplers map[string]*serverlist.Sampler) {
	for service, s := range samplers {
		if server, isDue := s.Next(now); isDue {
			c.group.Go(func() {
				result := c.attempt(ctx, target{service: service, member: server.Name, addr: server.Addr})
				if ctx.Err() == nil {
					send(ctx, c.samples, sampleResult{service, server, result})
				}
			})
		}
	}
}

// sampleOnce tests the first server of a service, for a command that prints the text and exits.
func (r *renderer) sampleOnce(ctx context.Context, c *checker, service string) {
	server, exists := r.samplers[service].Next(time.Now())
	if !exists {
		return
	}
	result := c.attempt(ctx, target{service: service, member: server.Name, addr: server.Addr})
	if err := result.Err; err != nil {
		r.log.printf(levelWarn, "%v", checkFailure(service, []serverlist.SampleFailure{{Name: server.Name, Err: err}}))
	}
}

// recordSample takes the result of an attempt.
func (r *renderer) recordSample(result sampleResult) {
	if s := r.samplers[result.service]; s.Record(result.server, result.Result) {
		err := checkFailure(result.service, s.Failures())
		r.problems.setCheck(result.service, err)
		r.log.set(checkSubject(result.service), levelWarn, err)
	}
}

// followSamples sets the servers of a service on which its check is tested.
func (r *renderer) followSamples(now time.Time, service string, servers []serverlist.Server, self string) {
	s := r.samplers[service]
	s.Update(now, r.state.Services[service], servers, self)
	err := checkFailure(service, s.Failures())
	r.problems.setCheck(service, err)
	if err != nil {
		r.log.set(checkSubject(service), levelWarn, err)
	} else {
		r.log.drop(checkSubject(service)) // a server that has left the list is not repaired
	}
}

// checkSubject returns the subject under which the reporter keeps the warning about a service.
func checkSubject(service string) string { return "check " + service }

// checkFailure returns the warning about the servers, or nil if there are none.
func checkFailure(service string, failures []serverlist.SampleFailure) error {
	if len(failures) == 0 {
		return nil
	}
	err := wrap(failures[0].Err, "-check fails for the announced server %s of %q, which would be removed if an agent failed",
		journal.QuoteUnprintable(failures[0].Name), service)
	further := failures[1:]
	if len(further) == 0 {
		return err
	}
	name := func(f serverlist.SampleFailure) string { return journal.QuoteUnprintable(f.Name) }
	return fmt.Errorf("%w; it also fails for %s", err, journal.JoinFirst(further, furtherNamesMax, name, ", ", " "))
}
