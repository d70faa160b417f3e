package experiment

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"serf/sim"
)

const (
	// nameBytesMin is the length of a name that has only the number of its host.
	nameBytesMin = 6
	// tagBytesMax leaves room for the encoding of the tags, and for one that a scenario adds.
	tagBytesMax = 400
	// bytesPerTag is the size of the key and the value of one tag.
	bytesPerTag = 20
	// tagValues is the number of values of each tag in a cluster, as with roles or versions.
	tagValues = 4
	// eventOverhead is an upper bound of the bytes of an encoded event besides its payload.
	eventOverhead = 64
)

// randomText returns n hexadecimal digits that depend only on the parts. They compress like IDs
// and checksums.
func randomText(n int, parts ...int) string {
	var b strings.Builder
	for b.Len() < n {
		fmt.Fprintf(&b, "%016x", sim.Mix(uint64(b.Len()), parts...))
	}
	return b.String()[:n]
}

// Name returns the name of the member of a host.
func (p *Params) Name(host int) string {
	return fmt.Sprintf("n%05d", host) + randomText(max(0, p.NameBytes-nameBytesMin), host)
}

// Tags returns the initial tags of the member of a host.
func (p *Params) Tags(host int) map[string]string {
	if p.TagBytes == 0 {
		return nil
	}
	tags := make(map[string]string)
	for k := 0; k*bytesPerTag < p.TagBytes; k++ {
		size := min(bytesPerTag, p.TagBytes-k*bytesPerTag)
		key := (string(rune('a'+k)) + "-tag")[:min(size, 5)]
		tags[key] = randomText(size-len(key), k, int(sim.Mix(0, host, k)%tagValues))
	}
	return tags
}

// Payload returns the payload of user event number k.
func (p *Params) Payload(k int) []byte {
	if p.EventBytes == 0 {
		return []byte("payload")
	}
	return []byte(randomText(p.EventBytes, k, p.EventBytes))
}

// eventLoad counts the user events of Params.EventRate.
type eventLoad struct {
	tried, rejected int // since the end of startLoad
	sent            int
	began           time.Duration
	hasEnded        bool
}

// loadName is the name of these events.
const loadName = "load"

// end stops the events, and runs w while they still arrive. It returns the most that one member
// lacks, among those that have run all the time.
func (l *eventLoad) end(ctx context.Context, p *Params, w *sim.World) (lost int) {
	l.hasEnded = true
	lacking := func() (most, all int) {
		for i := range w.Hosts() {
			if n := l.sent - w.Heard(i, loadName); w.Up(i) && !w.Leaving(i) && w.Since(i) <= l.began {
				most, all = max(most, n), all+n
			}
		}
		return most, all
	}
	// A repair that has failed is retried within a push/pull interval.
	quiet := max(p.eventPause(), 2*w.Config().Swim.PushPullInterval)
	lost, all := lacking()
	for progress := w.Now(); all > 0 && w.Now() < progress+quiet && ctx.Err() == nil; {
		w.Run(time.Second)
		before := all
		if lost, all = lacking(); all < before {
			progress = w.Now()
		}
	}
	return lost
}

// startLoad starts the events of p.EventRate, and lets them run for one eventPause. Otherwise the
// first sample of a scenario would see empty queues and idle links. The result counts only the
// events after that time. If ctx is cancelled, startLoad returns early.
func (p *Params) startLoad(ctx context.Context, w *sim.World) *eventLoad {
	load := p.sendEvents(w)
	// A scenario that forms the cluster has no running member yet.
	if p.EventRate > 0 && hostsUp(w) > 0 {
		p.run(ctx, w, p.eventPause(), "starting the load")
		load.tried, load.rejected = 0, 0
	}
	return load
}

// sendEvents makes random members send user events at the rate p.EventRate from now on.
func (p *Params) sendEvents(w *sim.World) *eventLoad {
	load := &eventLoad{began: w.Now()}
	if p.EventRate == 0 {
		return load
	}
	rng := rand.New(rand.NewPCG(p.Seed, randomStream("events")))
	interval := time.Duration(float64(time.Second) / p.EventRate)
	var send func()
	send = func() {
		if load.hasEnded {
			return
		}
		sender := first(w, rng.IntN(w.Hosts()), func(i int) bool { return w.Up(i) && !w.Frozen(i) })
		load.tried++
		if sender < 0 || w.Event(sender, loadName, p.Payload(load.tried)) != nil {
			load.rejected++
		} else {
			load.sent++
		}
		w.At(interval, send)
	}
	w.At(interval/2, send)
	return load
}
