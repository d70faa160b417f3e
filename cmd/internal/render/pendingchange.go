package render

import "time"

// changePhase is the state of a pendingChange. A change begins in phaseOffered. Only these methods
// move it to another phase:
//
//	method     from                                    to
//	suspect    phaseOffered                            phaseOnTrial, if a trial is due
//	endTrial   phaseOnTrial                            phaseOffered
//	blame      phaseOffered, phaseOnTrial, phaseRetry  phaseHeld
//	retry      phaseHeld                               phaseRetry
//	holdUntil  phaseRetry                              phaseHeld
//
// A change that was blamed never returns to phaseOffered. It stays pending until the program loads
// it, or a later change replaces it. Only Failures is stored, so a change is read from the stored
// state in phaseOffered or phaseRetry.
type changePhase int

const (
	// phaseOffered means that the template gets the change, and no failure was blamed on it.
	phaseOffered changePhase = iota
	// phaseOnTrial means that the change is left out until an attempt without it has a result.
	//
	// If the previous file fails too, nothing is known about the change. That file may have it
	// already after a restart, or its reload may have failed by chance. So the change is left out
	// of one attempt from time to time.
	phaseOnTrial
	// phaseHeld means that the change has made a reload fail, and is left out until its retry.
	phaseHeld
	// phaseRetry means that the template gets the change again, although it has failed before.
	phaseRetry
)

// pendingChange is a change of values that the program has not loaded. Its names get through
// together or not at all, because a host must not get the port of another change.
//
// Only the methods in this file write its fields; see changePhase.
type pendingChange struct {
	// Texts has "" for a deletion. It is never modified, because executions read it concurrently.
	Texts map[string]string
	// Failures counts the reloads that have failed because of this change. It is positive exactly
	// in phaseHeld and phaseRetry, and never falls.
	Failures int `json:",omitempty"`

	// retryAt is the earliest end of phaseHeld. It is zero in all other phases.
	retryAt time.Time
	// isOnTrial is set exactly in phaseOnTrial.
	isOnTrial bool
	// trials counts the trials that have begun.
	trials int
	// trialAt is the earliest start of the next trial. It is zero until suspect is called, and has
	// no meaning once the change was blamed.
	trialAt time.Time
}

func (c *pendingChange) phase() changePhase {
	switch {
	case c.isOnTrial:
		return phaseOnTrial
	case !c.retryAt.IsZero():
		return phaseHeld
	case c.hasFailed():
		return phaseRetry
	}
	return phaseOffered
}

// hasFailed reports whether a reload has ever failed because of c.
func (c *pendingChange) hasFailed() bool { return c.Failures > 0 }

// isLeftOut reports whether c is kept from the template.
func (c *pendingChange) isLeftOut() bool {
	return c.phase() == phaseOnTrial || c.phase() == phaseHeld
}

// isRetryDue reports whether c is held, and has waited long enough.
func (c *pendingChange) isRetryDue(now time.Time) bool {
	return c.phase() == phaseHeld && !now.Before(c.retryAt)
}

// suspect takes a failure with c whose cause is not known, and reports whether a trial begins.
// c must be in phaseOffered.
func (c *pendingChange) suspect(now time.Time, t timing) bool {
	if c.trialAt.IsZero() {
		c.trialAt = now.Add(heldDelay(t, 0))
	}
	if now.Before(c.trialAt) {
		return false
	}
	c.trials++
	c.trialAt = now.Add(heldDelay(t, c.trials))
	c.isOnTrial = true
	return true
}

// endTrial offers c again if it is on trial.
func (c *pendingChange) endTrial() { c.isOnTrial = false }

// blame holds c after a reload has failed because of it. The first retry is quick, because the
// failure may have been that of another change in the same text, or of a script.
func (c *pendingChange) blame(now time.Time, t timing) {
	delay := t.backoffMin
	if c.hasFailed() {
		delay = heldDelay(t, c.Failures-1)
	}
	c.endTrial()
	c.Failures++
	c.holdUntil(now.Add(delay))
}

// holdUntil holds c without counting a failure. c must have failed before.
func (c *pendingChange) holdUntil(retryAt time.Time) { c.retryAt = retryAt }

// retry gives c to the template again if it is held.
func (c *pendingChange) retry() { c.retryAt = time.Time{} }

// heldDelay returns timing.heldMin, doubled the given number of times.
func heldDelay(t timing, doublings int) time.Duration {
	delay := t.heldMin
	for i := 0; i < doublings && delay < t.rejectedMax; i++ {
		delay *= 2
	}
	return min(delay, t.rejectedMax)
}

// overlaps reports whether c changes one of the names in texts.
func (c *pendingChange) overlaps(texts map[string]string) bool {
	for name := range texts {
		if _, isChanged := c.Texts[name]; isChanged {
			return true
		}
	}
	return false
}

// isHopeless reports whether c has failed, or would fail for one of the names in texts.
func (c *pendingChange) isHopeless(texts map[string]string) bool {
	for name := range texts {
		if isUnprintable(c.Texts[name]) {
			return true
		}
	}
	return c.hasFailed()
}
