package render

import (
	"errors"
	"math/rand/v2"
	"time"
)

// rejectedLoad is the error of a load of HAProxy that has started no new process. Repeating it can
// harm the site: if HAProxy cannot bind a port, its old process closes all ports for 2 s.
// It is recognised only on Linux, and only with -pid-file.
type rejectedLoad struct {
	cause  error
	before processes // HAProxy before the load
}

func (r *rejectedLoad) Error() string {
	return r.cause.Error() + "; a port is probably in use, so retries will slow down; reload HAProxy once you have fixed it"
}

// backoff has the delays after failed reloads. Only a success resets them. Otherwise each drain
// would begin another series of quick attempts.
type backoff struct {
	timing          timing
	rejected, other time.Duration // the next delay after a rejectedLoad, and after another failure
}

func newBackoff(t timing) *backoff { return &backoff{t, t.backoffMin, t.backoffMin} }

// jittered shortens the delay of a retry at random. Two files of one program change together, so
// each retry of one would otherwise meet the retry of the other's rejected text.
func (t timing) jittered(delay time.Duration) time.Duration {
	return delay - rand.N(min(t.jitter, delay/2)+1)
}

// after takes the result of an attempt, and returns the delay until the next, or 0 for a success.
func (b *backoff) after(err error) (delay time.Duration) {
	_, isRejected := errors.AsType[*rejectedLoad](err)
	switch {
	case err == nil:
		*b = *newBackoff(b.timing)
	case isRejected:
		delay, b.rejected = b.rejected, min(2*b.rejected, b.timing.rejectedMax)
	default:
		delay, b.other = b.other, min(2*b.other, b.timing.backoffMax)
	}
	return delay
}
