package check

import (
	"regexp"

	"serf/cmd/internal/daemon/check/attempt"
)

// cause decides when the log needs a new reason for a service that stays down. An application that
// is starting refuses connections, and may then respond with status 400 for good. The first reason
// alone would send the operator to the wrong place.
type cause struct {
	logged string // causeOf the reason in the log
	latest string // causeOf the last attempt; empty if that has passed
	inRow  int    // attempts with latest
}

// observe takes the result of an attempt. It reports whether a cause that the log lacks has lasted
// for attempt.FailuresToDown attempts. A service that alternates between two causes must not fill
// the log.
func (c *cause) observe(failure error) (isNew bool) {
	latest := ""
	if failure != nil {
		latest = causeOf(failure.Error())
	}
	if latest != c.latest {
		c.latest, c.inRow = latest, 0
	}
	c.inRow = min(c.inRow+1, attempt.FailuresToDown)
	return failure != nil && latest != c.logged && c.inRow == attempt.FailuresToDown
}

// number matches a number, and has it as a group if it is the status of a response or program.
var number = regexp.MustCompile(`(status \d+)|\d+`)

// causeOf returns a reason without the ports, times and measurements that differ in each attempt.
func causeOf(reason string) string { return number.ReplaceAllString(reason, "$1") }
