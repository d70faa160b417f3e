package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/cmd/internal/daemon/handler"
	"serf/membership"
)

// listenSignals subscribes to the signals of the operating system, unless a test replaces them.
func (a *agentProcess) listenSignals() (stop func()) {
	if a.command.Signals != nil {
		a.signals = a.command.Signals
		return func() {}
	}
	received, requests := make(chan os.Signal, 4), make(chan os.Signal, 4)
	signal.Notify(received, handledSignals...)
	// Without a SIGPIPE handler the process would exit when the reader of its output exits.
	pipe := make(chan os.Signal, 1)
	signal.Notify(pipe, syscall.SIGPIPE)
	go mergeRepeats(received, requests, a.command.ShortWaits)
	a.signals = requests
	return func() {
		signal.Stop(received)
		signal.Stop(pipe)
		close(received)
	}
}

// repeatWindow is how long further signals to exit belong to the first one. Terminals, supervisors
// and timeout(1) send a signal to a process and to its group, so that it arrives twice.
const repeatWindow = 100 * time.Millisecond

// mergeRepeats passes on signals until received is closed. Signals to exit within window are one
// request. A window of 0 means repeatWindow.
func mergeRepeats(received <-chan os.Signal, requests chan<- os.Signal, window time.Duration) {
	var last time.Time // of the last request to exit
	for s := range received {
		if isExitSignal(s) {
			if !last.IsZero() && time.Since(last) < cmp.Or(window, repeatWindow) {
				continue
			}
			last = time.Now()
		}
		select {
		case requests <- s:
		default: // as signal.Notify: the agent does not read them
		}
	}
}

// errStopped means that the agent was stopped without a leave. The reason is in the log.
var errStopped = errors.New("stopped")

// wait runs until the agent has to exit. It returns nil after a graceful leave, errStopped, or the
// reason.
func (a *agentProcess) wait(ctx context.Context) error {
	for _, s := range a.pending {
		if exit, err := a.onSignal(ctx, s); exit {
			return err
		}
	}
	var statusDue <-chan time.Time // nil without a service manager
	if a.notifier != nil {
		statusDue = time.Tick(statusInterval)
	}
	for {
		select {
		case s := <-a.signals:
			if exit, err := a.onSignal(ctx, s); exit {
				return err
			}
		case r := <-a.reload.result:
			a.endReload(ctx, r)
		case <-statusDue:
			a.reportChangedStatus()
		case <-a.agent.Done():
			a.log.Printf(journal.Warn, "agent", "Serf shutdown detected, quitting")
			return a.agentError()
		case err := <-a.exhausted:
			return fmt.Errorf("Error: maximum retry join attempts made: %s", strings.TrimSpace(err.Error()))
		case <-ctx.Done():
			return errStopped
		}
	}
}

// agentError returns why the agent has stopped on its own, or nil after a leave.
func (a *agentProcess) agentError() error {
	err := a.agent.Err()
	if errors.Is(err, agent.ErrNameConflict) {
		return fmt.Errorf("Error: another node uses the name '%s' and won the vote. "+
			"Give each node a unique name with -node", a.config.NodeName)
	}
	return prefixed("Error: ", err)
}

// isExitSignal reports whether s asks the agent to exit.
func isExitSignal(s os.Signal) bool { return s == os.Interrupt || s == syscall.SIGTERM }

// onSignal handles s. If the agent has to exit, it returns true and the result of wait.
func (a *agentProcess) onSignal(ctx context.Context, s os.Signal) (exit bool, err error) {
	a.out.output(fmt.Sprintf("Caught signal: %v", s))
	switch {
	case s == syscall.SIGHUP:
		a.beginReload()
		return false, nil
	case isMetricsSignal(s):
		a.metrics.print(a.command.Stderr)
		return false, nil
	case s == os.Interrupt && !a.config.SkipLeaveOnInterrupt, s == syscall.SIGTERM && a.config.LeaveOnTerminate:
		// The leave comes first, because load balancers must not keep using a host that shuts down.
		caught := time.Now()
		err := a.leave(ctx)
		a.awaitHandlers(a.backlogTimeout()-time.Since(caught), a.handlers.AwaitUserEvents)
		return true, err
	}
	return true, errStopped
}

// onLateSignal handles a signal that was received while the agent leaves or stops. It reports
// whether s asks the agent to exit immediately. Reload requests are ignored: a terminal that closes
// sends one, and so does log rotation.
func (a *agentProcess) onLateSignal(s os.Signal) (forceExit bool) {
	a.out.output(fmt.Sprintf("Caught signal: %v", s))
	switch {
	case isMetricsSignal(s):
		a.metrics.print(a.command.Stderr)
	case s == syscall.SIGHUP:
		a.out.output("Not reloading the configuration: the agent is shutting down")
	}
	return isExitSignal(s)
}

// leave leaves the cluster. If a client has already requested a leave, it waits until the agent has
// stopped. It returns an error after a second signal, a failed leave or leave_timeout.
func (a *agentProcess) leave(ctx context.Context) error {
	a.out.output("Gracefully shutting down agent...")
	a.notifier.stopping("leaving the cluster", a.config.LeaveTimeout+stopTimeout)
	timeout := time.NewTimer(a.config.LeaveTimeout)
	defer timeout.Stop()
	ctx, cancel := context.WithTimeout(ctx, a.config.LeaveTimeout)
	defer cancel()
	left := make(chan error, 1)
	a.discovery.Close() // other agents must not discover one that leaves
	a.wg.Go(func() { left <- a.agent.Leave(ctx) })
	var done <-chan struct{}
	for {
		select {
		case <-done:
			return a.agentError()
		case err := <-left:
			switch {
			case errors.Is(err, membership.ErrLeaving):
				done = a.agent.Done()
			case !errors.Is(err, context.DeadlineExceeded): // which timeout reports
				return prefixed("Error: ", err)
			}
		case s := <-a.signals:
			if a.onLateSignal(s) {
				a.forceExit = true
				return errStopped
			}
		case <-timeout.C:
			if done != nil && a.agent.View().State == agent.StateLeft {
				return nil // the client's leave is complete, and waits for queued events
			}
			return fmt.Errorf("Error: the leave took longer than 'leave_timeout' (%v)", a.config.LeaveTimeout)
		}
	}
}

// handlersTimeout is how long an agent with handler_timeout waits for running event handlers when
// it stops.
const handlersTimeout = 3 * time.Second

// startHandlers starts the event handlers. The configuration has been checked.
func (a *agentProcess) startHandlers() {
	handlers, options, _ := a.config.Handlers()
	a.handlers = handler.Start(a.agent, a.log, handlers, options)
}

// exitTimeout is how long after the start of a leave the agent still runs queued user events.
// Docker kills after 10 s, and the script before them may be waiting for the agent's exit.
const exitTimeout = 8 * time.Second

// backlogTimeout returns the part of exitTimeout that passes before the agent stops.
func (a *agentProcess) backlogTimeout() time.Duration {
	if a.applied.Load().HandlerTimeout != 0 {
		return exitTimeout - handlersTimeout // stopHandlers runs the events for the rest of the time
	}
	return exitTimeout
}

// stopHandlers lets running scripts continue without the agent. With handler_timeout, only the
// agent can kill scripts that run too long. It then waits for handlersTimeout or a second signal,
// and kills those that still run.
func (a *agentProcess) stopHandlers() {
	if a.config.HandlerTimeout == 0 {
		a.handlers.Detach()
		return
	}
	a.awaitHandlers(handlersTimeout, a.handlers.Close)
}

// awaitHandlers calls wait with a context that ends after timeout, or at a second signal.
func (a *agentProcess) awaitHandlers(timeout time.Duration, wait func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if a.forceExit {
		cancel()
	}
	closed := make(chan struct{})
	go func() {
		wait(ctx)
		close(closed)
	}()
	for {
		select {
		case <-closed:
			return
		case s := <-a.signals:
			if a.onLateSignal(s) {
				a.forceExit = true
				cancel()
			}
		}
	}
}
