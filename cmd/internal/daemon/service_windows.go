package daemon

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"

	"serf/agent/journal"
)

const (
	// serviceName is the source in the event log. The service itself can have any name.
	serviceName = "serf"
	// progressInterval is how often the service manager is told that a start or stop continues. The
	// agent limits the duration of both itself.
	progressInterval = 2 * time.Second
	// eventID is the number of all entries in the event log.
	eventID = 1
	// eventBytesMax is below the 31,839 characters that the event log accepts.
	eventBytesMax = 30_000
)

// runAsService runs the agent if the service manager of Windows has started this process.
func (c Command) runAsService(ctx context.Context) (status int, isService bool) {
	if is, err := svc.IsWindowsService(); err != nil || !is {
		return 0, false
	}
	// A service has no standard output. Without the event log, "serf monitor" still works.
	if log, err := eventlog.Open(serviceName); err == nil {
		defer log.Close()
		c.Stdout, c.Stderr = eventLog{log}, eventLog{log}
	}
	s := &service{run: func(signals <-chan os.Signal, ready func()) int {
		c.Signals, c.onReady = signals, ready
		return c.run(ctx)
	}}
	if err := svc.Run(serviceName, s); err != nil {
		fmt.Fprintln(c.Stdout, "==> Error connecting to the service manager:", err)
		return exitFailure, true
	}
	return s.status, true
}

// service translates the requests of the service manager to signals: a stop is an interrupt, and a
// change of parameters is SIGHUP.
type service struct {
	run    func(signals <-chan os.Signal, ready func()) (status int)
	status int
}

// Execute runs the agent. After a request to stop it reports no failure, because the service
// manager would then restart the agent.
func (s *service) Execute(_ []string, requests <-chan svc.ChangeRequest, report chan<- svc.Status) (specific bool, code uint32) {
	signals, ready, exited := make(chan os.Signal), make(chan struct{}, 1), make(chan int)
	go func() { exited <- s.run(signals, func() { ready <- struct{}{} }) }()
	progress := time.NewTicker(progressInterval)
	defer progress.Stop()
	waitHint := uint32(5 * progressInterval.Milliseconds())
	state := svc.Status{State: svc.StartPending, WaitHint: waitHint}
	var next os.Signal // not read by the agent yet
	for {
		report <- state
		var tick <-chan time.Time
		if state.State != svc.Running {
			tick = progress.C
		}
		var out chan<- os.Signal
		if next != nil {
			out = signals
		}
		select {
		case <-ready:
			state = svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptPreShutdown | svc.AcceptParamChange}
		case <-tick:
			state.CheckPoint++
		case out <- next:
			next = nil
		case r := <-requests:
			switch {
			case state.State != svc.Running: // a second interrupt would end the leave
			case r.Cmd == svc.Stop, r.Cmd == svc.PreShutdown:
				next, state = os.Interrupt, svc.Status{State: svc.StopPending, WaitHint: waitHint}
			case r.Cmd == svc.ParamChange:
				next = syscall.SIGHUP
			}
		case s.status = <-exited:
			if s.status == 0 || state.State == svc.StopPending {
				return false, 0
			}
			return true, uint32(s.status)
		}
	}
}

// eventLog writes each message of the agent to the event log of Windows.
type eventLog struct{ log *eventlog.Log }

func (e eventLog) Write(b []byte) (int, error) { return len(b), e.writeLevel(journal.Info, string(b)) }

func (e eventLog) writeLevel(level journal.Level, text string) error {
	text = strings.ReplaceAll(strings.TrimSpace(text), "\x00", `\x00`)
	text = text[:min(len(text), eventBytesMax)]
	switch {
	case text == "":
		return nil
	case level == journal.Err:
		return e.log.Error(eventID, text)
	case level == journal.Warn:
		return e.log.Warning(eventID, text)
	}
	return e.log.Info(eventID, text)
}
