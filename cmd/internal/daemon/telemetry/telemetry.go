package telemetry

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/addrlist"
)

const (
	prefix = "serf-agent."
	// pendingBytesMax limits the text for the sinks between two transmissions.
	pendingBytesMax = 64 << 10
	// closeTimeout is how long Close waits for the sinks.
	closeTimeout = 250 * time.Millisecond
	// sendInterval is how often counters are sent. Sinks usually aggregate over 10 s. If values
	// arrived as rarely, some intervals of a sink would be empty and others have twice the value.
	sendInterval = 500 * time.Millisecond
	// readTimeout limits the wait for the metrics of the agent.
	readTimeout = time.Second
)

// Config configures Start.
type Config struct {
	// Read sets all metrics. It is called at the end of each interval, by Dump, and twice a second
	// if there are sinks. It runs with the lock held, so it must not call a method of Telemetry.
	Read func(ctx context.Context, r *Collector)
	// StatsdAddr and StatsiteAddr are the addresses (host:port) of the sinks; empty means none.
	StatsdAddr, StatsiteAddr string
	// Log receives the log lines; nil discards them.
	Log *journal.Journal
}

// CheckStatsd returns an error with the text of HashiCorp Serf if addr is not a valid sink address.
func CheckStatsd(addr string) error { return checkSink("statsd", addr) }

// CheckStatsite is like CheckStatsd.
func CheckStatsite(addr string) error { return checkSink("statsite", addr) }

func checkSink(kind, addr string) error {
	if addr == "" {
		return nil
	}
	if err := checkAddr(addr); err != nil {
		//lint:ignore ST1005 scripts match on this text
		return fmt.Errorf("Failed to start %s sink. Got: %w", kind, err)
	}
	return nil
}

// Telemetry aggregates metrics until Close.
type Telemetry struct {
	cfg          Config
	gaugePrefix  string
	sinks        []*sink
	closeTimeout time.Duration // of Close

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	once   sync.Once // of Close

	// mu guards the following fields. The callers of read, send, line and sample hold it.
	mu      sync.Mutex
	reading Collector
	past    []*interval // oldest first
	running *interval
	pending bytes.Buffer // lines for the sinks
	dropped uint64       // lines dropped because pending was full
}

// Start starts to collect metrics. If a sink cannot be reached, it logs the error and retries.
func Start(cfg Config) *Telemetry {
	t := newTelemetry(cfg)
	t.start()
	return t
}

func newTelemetry(cfg Config) *Telemetry {
	t := &Telemetry{cfg: cfg, gaugePrefix: prefix, closeTimeout: closeTimeout, running: newInterval(time.Now())}
	t.reading.telemetry = t
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if cfg.StatsiteAddr != "" {
		t.sinks = append(t.sinks, newSink("statsite", "tcp", cfg.StatsiteAddr, cfg.Log))
	}
	if cfg.StatsdAddr != "" {
		t.sinks = append(t.sinks, newSink("statsd", "udp", cfg.StatsdAddr, cfg.Log))
	}
	if len(t.sinks) > 0 {
		if host, err := os.Hostname(); err == nil && host != "" {
			t.gaugePrefix += sanitize(host) + "."
		}
	}
	return t
}

func (t *Telemetry) start() {
	for _, s := range t.sinks {
		t.wg.Go(func() { s.run(t.ctx) })
	}
	t.wg.Go(t.run)
}

// run ends intervals and sends counters until Close.
func (t *Telemetry) run() {
	began := time.Now()
	for {
		t.mu.Lock()
		// The time of day may be set back, so the monotonic clock also limits an interval.
		rest := min(time.Until(t.running.end()), intervalLength-time.Since(began))
		t.mu.Unlock()
		wait := rest
		if len(t.sinks) > 0 {
			wait = min(rest, sendInterval)
		}
		select {
		case <-time.After(wait):
			if wait == rest { // the interval has ended
				t.rotate()
				began = time.Now()
			} else {
				t.sendCounters()
			}
		case <-t.ctx.Done():
			return
		}
	}
}

// sendCounters sends the counters since the last reading.
func (t *Telemetry) sendCounters() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read(true)
	t.send()
}

// rotate ends the current interval.
func (t *Telemetry) rotate() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read(false)
	t.past = append(t.past, t.running)
	if len(t.past) > intervalsMax {
		t.past = append(t.past[:0:0], t.past[1:]...)
	}
	next := newInterval(time.Now())
	if next.start.Equal(t.running.start) { // the clock was set back a little
		next.start = t.running.end()
	}
	t.running = next
	t.send()
}

// read adds all metrics, or only the counters, to the current interval.
func (t *Telemetry) read(onlyCounters bool) {
	ctx, cancel := context.WithTimeout(t.ctx, readTimeout)
	defer cancel()
	t.reading.now, t.reading.onlyCounters = time.Now(), onlyCounters
	t.cfg.Read(ctx, &t.reading)
	lost := t.dropped
	for _, s := range t.sinks {
		lost += s.dropped.Load()
	}
	t.reading.Count("agent.telemetry.dropped", lost)
}

// Collect reads the metrics now. Call it before the agent ends, and Close afterwards.
func (t *Telemetry) Collect() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.read(false)
}

// send queues the pending lines for the sinks.
func (t *Telemetry) send() {
	if t.pending.Len() > 0 {
		batch := bytes.Clone(t.pending.Bytes())
		for _, s := range t.sinks {
			s.put(batch)
		}
	}
	t.pending.Reset()
}

// line adds a line for the sinks.
func (t *Telemetry) line(name string, v float64, suffix string) {
	if len(t.sinks) == 0 {
		return
	}
	if t.pending.Len() > pendingBytesMax {
		t.dropped++
		return
	}
	fmt.Fprintf(&t.pending, "%s:%f|%s\n", name, v, suffix)
}

// Sample adds a measured value. Times are in milliseconds. name may contain the command of an event
// handler, and is truncated before the first secret.
func (t *Telemetry) Sample(name string, v float64) {
	name = addrlist.RedactCommand(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sample(name, time.Now(), v, 1)
}

// sample adds a value that stands for weight values. Sinks get that as a sample rate.
func (t *Telemetry) sample(name string, now time.Time, v float64, weight int) {
	name = prefix + sanitize(name)
	aggregateOf(t.running.samples, name).add(now, v, uint64(weight))
	suffix := "ms"
	if weight > 1 {
		// The rate is rounded down, because statsite and statsd_exporter count 0.166667 as five values.
		suffix = fmt.Sprintf("ms|@0.%06d", 1_000_000/weight)
	}
	t.line(name, v, suffix)
}

// Dump prints all intervals in memory, the current one last.
func (t *Telemetry) Dump(w io.Writer) error {
	var text bytes.Buffer
	t.mu.Lock()
	t.read(false)
	for _, i := range t.past {
		i.write(&text)
	}
	t.running.write(&text)
	t.mu.Unlock()
	_, err := w.Write(text.Bytes())
	return err
}

// Close reads the metrics once more, sends them to the sinks, and stops. It waits at most 250 ms
// for the sinks. It does nothing if t is nil or closed.
func (t *Telemetry) Close() {
	if t != nil {
		t.once.Do(t.close)
	}
}

func (t *Telemetry) close() {
	if len(t.sinks) > 0 {
		t.mu.Lock()
		t.read(false)
		t.send()
		t.mu.Unlock()
	}
	timeout := time.After(t.closeTimeout)
	for _, s := range t.sinks {
		s.finish()
	}
	for _, s := range t.sinks {
		select {
		case <-s.ended:
		case <-timeout:
			// The timeout fires only once, so this must also end the remaining sinks.
			t.cancel()
		}
	}
	t.cancel()
	t.wg.Wait()
}
