package discover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/membership"
)

// component is the name of this package in the log.
const component = "agent.mdns"

const (
	// pollInterval is the time between polls, as in HashiCorp Serf.
	pollInterval = time.Minute
	// secondPollDelay is the time to the second poll if the first found no agent: a switch may
	// forward packets of a new host only after some seconds.
	secondPollDelay = 5 * time.Second
)

// Config configures Start.
type Config struct {
	// Cluster is the name that agents must share to find each other.
	Cluster string
	// Node is the name of this agent.
	Node string
	// Interface is the network interface to use. Empty means all that support multicast.
	Interface string
	// DisableIPv4 and DisableIPv6 switch off an address family.
	DisableIPv4, DisableIPv6 bool
	// Replay delivers user events that were sent before the join.
	Replay bool
	// Log receives the log lines; nil discards them.
	Log *journal.Journal
}

// Agent is the agent that joins the discovered addresses.
type Agent interface {
	Join(ctx context.Context, addrs []string, replay bool) (int, error)
	View() *membership.View
}

// Discovery responds to queries and polls for other agents until Close.
type Discovery struct {
	cfg       Config
	service   service
	agent     Agent
	log       *journal.Journal
	listeners []*listener
	limit     limiter

	counting sync.Mutex
	stats    Stats

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// announced returns the service with the current address of the agent.
func (d *Discovery) announced() *service {
	s := d.service
	s.addr = d.agent.View().Local.Addr
	return &s
}

// Start announces the agent and starts to poll. It fails if a name is not valid in DNS, the
// interface does not exist, or no address family can listen.
func Start(cfg Config, agent Agent) (*Discovery, error) {
	service, err := cfg.service()
	if err != nil {
		return nil, err
	}
	d := &Discovery{cfg: cfg, agent: agent, log: cfg.Log, service: service}
	if err := checkInterface(cfg.Interface); err != nil {
		return nil, err
	}
	for i, disabled := range []bool{cfg.DisableIPv4, cfg.DisableIPv6} { // as in families
		if !disabled {
			d.listeners = append(d.listeners, &listener{family: families[i]})
		}
	}
	if len(d.listeners) == 0 {
		return nil, errors.New("both IPv4 and IPv6 are disabled")
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	if err := d.listen(); err != nil {
		d.cancel()
		return nil, err
	}
	d.wg.Go(d.run)
	return d, nil
}

// Check returns the error with which Start would fail because of a name. It opens no socket.
func (c Config) Check() error {
	_, err := c.service()
	return err
}

// service returns what the agent announces, without its address.
func (c Config) service() (service, error) {
	host, err := os.Hostname()
	if err != nil {
		return service{}, err
	}
	return newService(c.Cluster, c.Node, host)
}

// listen opens the listeners. It fails if none can be opened.
func (d *Discovery) listen() error {
	if d.cfg.Interface != "" {
		d.log.Printf(journal.Info, "agent", "Starting mDNS listener on interface %s", d.cfg.Interface)
	}
	var errs []error
	for _, l := range d.listeners {
		on, err := l.family.interfaces(d.cfg.Interface, d.announced().addr.Addr())
		if err == nil {
			err = d.refresh(l, on)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", l.family.name, err))
		}
	}
	if len(errs) < len(d.listeners) {
		return nil
	}
	// All listeners have failed, so errs has one error for each, in their order.
	for i, l := range d.listeners {
		d.log.Printf(journal.Debug, component, "%s is not available: %v", l.family.name, errs[i])
	}
	return joined(errs)
}

// run polls until Close.
func (d *Discovery) run() {
	var m joinHistory
	for first := true; ; first = false {
		responded := d.poll(&m)
		wait := pollInterval
		if first && responded == 0 {
			wait = secondPollDelay
		}
		d.pause(wait)
		if d.ctx.Err() != nil {
			return
		}
	}
}

// Close stops d and waits until it has stopped. It does nothing if d is nil or closed.
func (d *Discovery) Close() {
	if d == nil {
		return
	}
	d.cancel()
	for _, l := range d.listeners {
		l.close(d.service.goodbye())
	}
	d.wg.Wait()
}

// joined returns the errors in one line.
func joined(errs []error) error {
	return errors.New(strings.ReplaceAll(errors.Join(errs...).Error(), "\n", "; "))
}
