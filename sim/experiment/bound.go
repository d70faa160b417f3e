package experiment

import (
	"math"
	"time"

	"serf/membership"
)

// reconnectRounds is the number of reconnect attempts per member that agreementTimeoutWith allows.
// In the worst case each other member contacts a lost member once per round on average. The
// probability that no member has contacted it after 14 rounds is e^-14, less than one in a million.
const reconnectRounds = 14

// pushPullRounds is the number of push/pull intervals after which an update that gossip missed has
// reached all members. The number of members that have it doubles with each interval, and the last
// ones may need as long again.
const pushPullRounds = 8

// departureRounds is the number of push/pull intervals after which members agree whether a stopped
// one has left or failed. In each of them, the last member that differs is missed with a
// probability of 1/e.
const departureRounds = 16

// promisedAgreement returns the time within which n members agree after any faults, according to
// docs/reference/limits.md: a probe in bad local health, the longest suspicion, two reconnects and
// a repair.
//
// With the profile lan and up to 10 members, that is 115 s.
func promisedAgreement(profile string, n int) time.Duration {
	c, _ := membership.DefaultConfig(profile)
	return longestDetection(&c, n) + 2*c.ReconnectInterval + promisedRepair(profile)
}

// promisedRepair returns the time within which all members agree after the outage of one of them.
func promisedRepair(profile string) time.Duration {
	c, _ := membership.DefaultConfig(profile)
	return 15 * c.Swim.ProbeInterval
}

// longestDetection returns the time of a probe in bad local health and of the longest suspicion.
func longestDetection(c *membership.Config, n int) time.Duration {
	s := &c.Swim
	suspicion := float64(s.SuspicionMult*s.SuspicionMaxTimeoutMult) * max(1, math.Log10(float64(n))) * float64(s.ProbeInterval)
	if s.ToleratedPause > 0 {
		suspicion = float64(s.SuspicionMaxTimeoutMult) * float64(s.ToleratedPause)
	}
	return 2*time.Duration(s.AwarenessMaxMultiplier)*s.ProbeInterval + time.Duration(suspicion)
}

// agreementTimeoutWith returns the maximum time for n members with any configuration c to agree
// after the last fault. This includes the detection of a failure, reconnecting after a partition,
// and periodic push/pulls for members without digests.
func agreementTimeoutWith(c *membership.Config, n int) time.Duration {
	pushPull := float64(c.Swim.PushPullInterval) * pushPullFactor(float64(n))
	return longestDetection(c, n) + reconnectRounds*c.ReconnectInterval + pushPullRounds*time.Duration(pushPull)
}

// pushPullFactor returns the factor by which n members increase the push/pull interval. Above 32
// members, the factor grows by one with each doubling of the size.
func pushPullFactor(n float64) float64 {
	if n <= 32 {
		return 1
	}
	return math.Ceil(math.Log2(n)-5) + 1
}
