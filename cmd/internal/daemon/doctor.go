package daemon

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"

	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/cmd/internal/daemon/config"
)

// Doctor returns a doctor that tests this host without a connection to its agent. running is true
// if an agent is running.
func (c Command) Doctor(running bool) *doctor.Doctor {
	a, sourceErr := c.process()
	a.source.secrets.IsCheck = true
	checked, problems := a.source.examine(c, unknownUID)
	if sourceErr != nil {
		problems = append(errorChecks(sourceErr), problems...)
	}
	if !running {
		failNetworkChecks(checked, problems)
	}
	resolved, _ := checked.Resolve() // examine has reported the error
	cfg := doctorConfig(checked, resolved)
	cfg.Running = running
	// The result for a join address, and its remedy, depend on the address of the agent.
	if advertisesNetwork(checked) && !resolved.Advertise.IsValid() && len(cfg.Seeds) > 0 {
		cfg.Seeds = nil
		problems = append(problems, doctor.Check{ID: "seeds", Result: doctor.Skip,
			Text: "the join addresses were not tested, because no address in " + checked.Advertise + " is selected"})
	}
	cfg.Validate = func() []doctor.Check { return problems }
	return doctor.New(cfg)
}

// RPCAddr returns the address at which an agent with this configuration serves RPC clients, or ""
// if the configuration cannot be read.
func (c Command) RPCAddr() string {
	a, err := c.process()
	if err != nil {
		return ""
	}
	loaded, err := config.Load(a.source.paths, a.source.env.Values, a.source.flags)
	if err != nil {
		return ""
	}
	return loaded.RPCAddr
}

// newDoctor returns the doctor of the running agent. It reads the configuration again in each run,
// because an error in a changed file prevents the next start.
func (a *agentProcess) newDoctor() *doctor.Doctor {
	cfg := doctorConfig(a.config, a.resolved)
	cfg.Agent, cfg.Bind, cfg.RPCAddr = a.agent, a.agent.LocalAddr(), a.rpcAddr.String()
	if a.rpcAddr.Network() == "unix" {
		cfg.RPCAddr = a.config.RPCAddr
	}
	cfg.MemberFindings, cfg.LocalFindings = a.memberFindings, a.verdictFindings
	a.applied.Store(new(a.config))
	cfg.Validate = func() []doctor.Check {
		loaded, problems := a.source.examine(a.command, os.Geteuid())
		if slices.ContainsFunc(problems, func(c doctor.Check) bool { return c.Result == doctor.Fail }) {
			return append(problems, a.stateChecks(nil)...)
		}
		return append(problems, a.stateChecks(&loaded)...)
	}
	return doctor.New(cfg)
}

func doctorConfig(c config.Config, r config.Resolved) doctor.Config {
	cfg := doctor.Config{
		Node: c.NodeName, Bind: r.Bind, Advertise: r.Advertise, HTTPAddr: c.HTTPAddr,
		Seeds: slices.Concat(c.StartJoin, c.RetryJoin), Discover: c.Discover != "",
		NeedsClock: cmp.Or(c.RPCTLSCert, c.HTTPTLSCert) != "" || c.LogFormat == "json", PacketSizeLimit: c.PacketSizeLimit,
	}
	if c.HTTPAddr != "" {
		cfg.HTTPAddr = withPort(c.HTTPAddr, httpPort)
	}
	if c.DNSAddr != "" {
		cfg.DNSAddr = withPort(c.DNSAddr, dnsPort)
	}
	if network, address, err := rpc.ParseAddress(c.RPCAddr); err == nil && network == "tcp" {
		cfg.RPCAddr = address
	}
	for _, f := range []doctor.File{
		{Key: "snapshot_path", Path: c.SnapshotPath}, {Key: "keyring_file", Path: c.KeyringFile}, {Key: "tags_file", Path: c.TagsFile},
		{Key: "release_file", Path: c.ReleaseFile},
	} {
		if f.Path != "" {
			cfg.Files = append(cfg.Files, f)
		}
	}
	return cfg
}

// examine reads the configuration like an agent that starts, and returns what is wrong with it. It
// starts nothing. Its steps must stay in step with agentProcess.configure.
func (s *configSource) examine(command Command, agentUID int) (config.Config, []doctor.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := config.Load(s.paths, s.env.Values, s.flags)
	if err != nil {
		return c, s.hideInChecks(errorChecks(err))
	}
	nameErr := c.SetDefaultNodeName()
	warnings, secretErr := s.fillSecrets(&c)
	s.noteSecrets(c)
	for _, notice := range c.Normalize() {
		text := notice.Text // a check shows itself that it is a warning
		if notice.IsDeprecation {
			text = notice.String()
		}
		warnings = append(warnings, config.Warning{Text: text})
	}
	input, host := s.warnings(c)
	warnings = slices.Concat(warnings, input, host)
	checked := nameErr
	if secretErr != nil { // without keys and tokens, other checks would report false errors
		checked = errors.Join(checked, secretErr, c.CheckFiles())
	} else {
		a := &agentProcess{command: command, config: c}
		a.resolved, _ = c.Resolve() // Check returns its error
		checked = errors.Join(checked, s.checkProtections(c), c.Check(), a.checkListenersAgain())
		for _, w := range a.setupWarnings(agentUID) {
			warnings = append(warnings, w.forDoctor())
		}
	}
	checks := errorChecks(withKeyHints(checked, c))
	for _, w := range warnings {
		checks = append(checks, warningCheck(w))
	}
	return c, s.hideInChecks(checks)
}

// warningCheck returns the check for a warning.
func warningCheck(w config.Warning) doctor.Check {
	text, remedy, _ := strings.Cut(w.Text, "; ")
	if w.IsDiskHung {
		remedy = "check that the volume holding that file is responding"
	}
	remedy = cmp.Or(remedy, "fix the configuration; "+validateRemedy)
	return doctor.Check{ID: "config", Result: doctor.Warn, Text: text, Remedy: remedy}
}

const validateRemedy = "to check the configuration again: serf agent -validate, with the agent's options"

// errorChecks returns a failed check for each part of err.
func errorChecks(err error) []doctor.Check {
	if err == nil {
		return nil
	}
	var checks []doctor.Check
	for _, p := range startProblems(err) {
		checks = append(checks, doctor.Check{
			ID: "config", Result: doctor.Fail, Text: strings.NewReplacer("\n\n", " ", "\n", " ").Replace(p.reason),
			Remedy: strings.Join(slices.Concat([]string{"fix this now, or the agent will fail to start next time"}, p.hints, []string{validateRemedy}), "; "),
		})
	}
	return checks
}
