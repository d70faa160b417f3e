package daemon

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/secret"
)

// configSource is where the configuration of an agent comes from. It is read again on each reload.
type configSource struct {
	mu      sync.Mutex         // guards secrets
	paths   []string           // files and directories
	env     config.Environment // overrides files
	flags   config.Layer       // of the command line, which override both
	secrets config.Secrets
	environ []string      // of the start, as "NAME=VALUE"
	ignored []string      // warnings about the command line
	unread  []string      // arguments that were ignored, and may be paths
	hidden  secret.Filter // secrets in the wrong settings
}

// readEnv reads the environment variables once. Afterwards load can remove them.
func (s *configSource) readEnv(getenv func(string) string, environ []string) (err error) {
	secrets := make(map[string]string)
	for _, name := range config.EnvNames() {
		secrets[name] = getenv(name)
	}
	s.secrets.Env = func(name string) string { return secrets[name] }
	s.environ = environ
	s.env, err = config.FromEnv(getenv)
	s.paths = slices.Concat(s.env.Paths, s.paths)
	return err
}

// load merges files, environment, flags and secrets. It removes the variables of the agent from the
// environment, because event handlers inherit it.
func (s *configSource) load() (c config.Config, warnings []config.Warning, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err = config.Load(s.paths, s.env.Values, s.flags)
	if err == nil {
		err = c.SetDefaultNodeName()
	}
	if err == nil {
		warnings, err = s.fillSecrets(&c)
	}
	s.noteSecrets(c)
	hidden := s.secrets.HiddenEnv()
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, config.EnvPrefix) {
			hidden = append(hidden, name)
		}
	}
	for _, name := range hidden {
		_ = os.Unsetenv(name) // fails only for invalid names
	}
	return c, warnings, err
}

// warnings returns what is questionable about c, but does not prevent a start: input that has no
// effect or can never work, and the rest, which mostly depends on the files of this host.
func (s *configSource) warnings(c config.Config) (input, host []config.Warning) {
	var secrets, advertise []string
	var handlers, services, files, joins []config.Warning
	overlap(
		func() { input = s.inputWarnings(c) },
		func() { secrets = c.SecretWarnings(s.paths, s.flags, s.secrets.IsCheck) },
		func() { handlers = c.HandlerWarnings() },
		func() { services = c.ServiceWarnings() },
		func() { joins = c.JoinWarnings() },
		func() { files, advertise = c.ReadOnlyFiles(), c.AdvertiseWarnings() },
	)
	host = slices.Concat(config.AsWarnings(secrets...), handlers, services, files, joins,
		config.AsWarnings(advertise...))
	return input, s.hide(host)
}

// inputWarnings returns the warnings about input that has no effect or can never work.
func (s *configSource) inputWarnings(c config.Config) []config.Warning {
	texts := slices.Concat(s.ignored, c.EnvWarnings(s.environ), s.ignoredPaths())
	return s.hide(append(config.AsWarnings(texts...), c.InputWarnings()...))
}

// headStart is how long a step of overlap runs before the next one starts too.
const headStart = 100 * time.Millisecond

// overlap runs all steps, the last one in the calling goroutine. Each may wait some seconds for a
// hung disk, and these waits must not add up. Fast steps run one after another, because concurrent
// ones need further threads.
func overlap(steps ...func()) {
	last := len(steps) - 1
	var wg sync.WaitGroup
	for _, step := range steps[:last] {
		done := make(chan struct{})
		wg.Go(func() {
			defer close(done)
			step()
		})
		select {
		case <-done:
		case <-time.After(headStart):
		}
	}
	steps[last]()
	wg.Wait()
}

// configure reads the configuration and connects to the service manager and to syslog.
//
// agentProcess.checkConfig repeats these steps for -validate, and configSource.examine for serf
// doctor. A new reason for the start to fail belongs there too.
func (a *agentProcess) configure() error {
	c, warnings, err := a.source.load()
	if err != nil {
		return err
	}
	if err := a.source.checkProtections(c); err != nil {
		// These warnings name the stray argument.
		a.ignored = a.source.hide(config.AsWarnings(a.source.ignored...))
		return err
	}
	a.out.json = c.LogFormat == "json"
	if a.notifier, err = newNotifier(a.command.Getenv); err != nil {
		warnings = append(warnings, config.Warning{Text: err.Error()})
	}
	for _, n := range c.Normalize() {
		a.out.output(n.String())
	}
	a.config = c
	a.awaitAddress(c.MissingAddress, c.AddressTimeout())
	a.awaitAddress(func() error { return onlyLoopbackAddress(c) }, loopbackTimeout)
	// Before the wait, these would include a warning about an address that has arrived since.
	input, host := a.source.warnings(c)
	a.ignored, a.warnings = input, slices.Concat(warnings, host)
	if a.resolved, err = c.Resolve(); err != nil {
		return err
	}
	if err := networkError(c); err != nil {
		return err
	}
	if a.resolved.LogLevel > journal.Warn {
		a.printIgnored()
	}
	return a.dialSyslog()
}

// printIgnored prints the warnings about input that the log will not show, because of its level or
// because the start fails. Otherwise they are log lines, which keeps the banner as scripts know it.
func (a *agentProcess) printIgnored() {
	for _, w := range a.ignored {
		a.out.output("Warning: " + w.Text)
	}
	a.ignored = nil
}

// addressInterval is the time between two checks of the addresses of this host.
const addressInterval = 200 * time.Millisecond

// awaitAddress waits until check finds no address missing. After the timeout it returns all the
// same, and the start takes an address of the loopback interface or fails with the reason.
func (a *agentProcess) awaitAddress(check func() error, timeout time.Duration) {
	missing := check()
	if missing == nil {
		return
	}
	a.out.output(fmt.Sprintf("Waiting up to %v for an address: %v", timeout, missing))
	for end := time.Now().Add(timeout); missing != nil && time.Now().Before(end); missing = check() {
		time.Sleep(addressInterval)
	}
}
