package dns

import (
	"time"
)

const (
	// responsesMax limits the complete UDP responses of a socket to other hosts in one second, and
	// also the short ones. Requests of this host are not limited.
	responsesMax = 5000
	// rateLimitDefault is the default of Config.RateLimit.
	rateLimitDefault = 200
)

// responseKind is the kind of response to a UDP request.
type responseKind uint8

const (
	complete responseKind = iota
	short                 // makes the client ask again over TCP, and is not longer than the request
	none
)

// limiter counts the UDP responses of one second. The source address of a request can be forged,
// and the host with that address would receive the responses. responsesMax also limits its memory.
type limiter struct {
	sourceMax int // complete responses to one source

	start   time.Time
	totals  [none]int // by kind
	sources map[string]int
}

// take counts a request of a source of control.Source, and returns the kind of its response.
// Requests above the limit of their source do not use up the complete responses of others.
func (l *limiter) take(now time.Time, source string) responseKind {
	if source == "" {
		return complete
	}
	if now.Sub(l.start) >= time.Second {
		*l = limiter{sourceMax: l.sourceMax, start: now, sources: make(map[string]int)}
	}
	kind := short
	if l.sources[source] < l.sourceMax && l.totals[complete] < max(responsesMax, l.sourceMax) {
		l.sources[source]++
		kind = complete
	} else if l.totals[short] == responsesMax {
		return none
	}
	l.totals[kind]++
	return kind
}
