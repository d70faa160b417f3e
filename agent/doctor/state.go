package doctor

import (
	"strings"
	"time"

	"serf/transport/envelope"
)

// This file reports what the running agent knows about itself.

// keyMessagesMax is the number of messages after which an AES-GCM key should be replaced. All
// members together may encrypt four times as many.
const keyMessagesMax = 1 << 30

func (r *run) checkKeyUsage() {
	if r.Agent == nil {
		return
	}
	if e := r.Agent.Encryption(); e.Cipher == envelope.AESGCM.String() && e.Messages > keyMessagesMax {
		r.warn("key-worn", "serf keygen >new.key && serf keys -rotate=- -key-file=new.key",
			"this agent has encrypted %d messages with the current key", e.Messages)
	}
}

// missedEventsAgeMax is how long missed events are reported. Nothing repairs them.
const missedEventsAgeMax = time.Hour

// checkEvents reports messages that the agent has dropped, missed or read late recently.
func (r *run) checkEvents() {
	if r.Agent == nil {
		return
	}
	if limits := r.Agent.ReachedLimits(); r.isRecent(limits.At, recentlyMax) {
		r.warn("trouble", "send fewer events and queries, or find their sender: serf monitor",
			"limits were reached in the last minute: %s", strings.Join(limits.Names, ", "))
	}
	facts := r.access.Facts()
	if r.isRecent(facts.StalledAt, recentlyMax) {
		r.warn("delay", "unless it was suspended on purpose, "+stallRemedy,
			"this agent did not run for %v in the last minute, so that others may have suspected it", rounded(facts.Stalled))
	}
	if at := facts.EventsMissedAt; r.isRecent(at, missedEventsAgeMax) {
		r.warn("events", "send the events again if they matter; serf info counts them as events_missed",
			"%v ago, this agent found that it has missed user events that no member could send again", r.started.Sub(at).Round(time.Second))
	}
}
