package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/display"
)

// Validate checks the configuration and the files it refers to, and prints all errors. The checks
// are those of a start with the permissions of this process. They start nothing and change no
// files.
func (c Command) Validate() int {
	a, err := c.process()
	a.source.secrets.IsCheck = true
	stop := a.nameSlowReads()
	err = errors.Join(err, a.checkConfig())
	stop()
	if err == nil {
		for _, line := range a.config.SignerRights() {
			a.out.output(line)
		}
		a.out.output("Configuration is valid")
		a.printCheckedUser()
		return 0
	}
	a.out.problems(err)
	if errors.Is(err, fs.ErrPermission) {
		a.out.output("hint: " + permissionHint())
	}
	return exitFailure
}

// validateTimeout is how long a check of the configuration waits for an address of this host.
const validateTimeout = 10 * time.Second

// checkConfig does what run does before it opens a port. It prints warnings and returns all errors.
func (a *agentProcess) checkConfig() error {
	c, err := config.Load(a.source.paths, a.source.env.Values, a.source.flags)
	if err != nil {
		return err
	}
	err = c.SetDefaultNodeName()
	warnings, secretErr := a.source.fillSecrets(&c)
	a.source.noteSecrets(c)
	for _, n := range c.Normalize() {
		a.out.output(n.String())
	}
	input, host := a.source.warnings(c)
	for _, w := range slices.Concat(warnings, input, host) {
		a.out.output("Warning: " + w.Text)
	}
	if secretErr != nil { // without keys and tokens, other checks would report false errors
		return errors.Join(err, secretErr, withKeyHints(c.CheckFiles(), c))
	}
	err = errors.Join(err, a.source.checkProtections(c))
	a.config = c
	a.awaitAddress(withoutNetwork(c).MissingAddress, validateTimeout)
	a.resolved, _ = c.Resolve() // Check returns its error
	check := withKeyHints(c.Check(), c)
	if check == nil {
		check = withoutNetwork(c).MissingAddress()
	}
	err = errors.Join(err, check, a.dialSyslog(), a.checkListeners())
	agentUID := unknownUID
	if a.precedesReload() {
		agentUID = os.Geteuid()
	}
	for _, w := range a.setupWarnings(agentUID) {
		a.out.output("Warning: " + w.line())
	}
	if a.precedesReload() && onlyLookupsFailed(err) && !hasMistypedName(err, a.namesInUse()) {
		// A name server that is down must not block a change of tags or handlers.
		for _, note := range lookupNotes(err) {
			a.out.output(note)
		}
		// Check has skipped what needs the addresses, such as the size of the tags.
		c = withoutAddressesInUse(c, c)
		c.Bind, c.RPCAddr, c.HTTPAddr, c.DNSAddr = "127.0.0.1", "", "", ""
		c.StartJoin, c.RetryJoin = nil, nil // they are checked, and their files may hang once more
		return c.Check()
	}
	return err
}

// precedesReload reports whether systemd runs this check before a reload, as the user of the agent.
func (a *agentProcess) precedesReload() bool { return a.command.Getenv("MAINPID") != "" }

// checkListeners checks the settings of discovery and of the RPC listener, and prepares a.listen.
// It does not check whether their ports are free.
func (a *agentProcess) checkListeners() error {
	var discovery error
	if a.config.Discover != "" {
		discovery = a.discoverConfig().Check()
	}
	return errors.Join(
		prefixed("Error starting mDNS listener: ", discovery),
		prefixed("Error starting RPC listener: ", a.prepareRPC()),
		prefixed("Error starting HTTP listener: ", a.prepareHTTP()),
		prefixed("Error starting DNS listener: ", a.checkDNS()),
	)
}

// PrintConfig prints the configuration that results from files, environment and flags as JSON.
func (c Command) PrintConfig() int {
	a, err := c.process()
	if err != nil {
		return a.fail(err)
	}
	loaded, _, err := a.source.load()
	if err != nil {
		a.out.problems(err)
		return exitFailure
	}
	content, hidden := loaded.MarshalJSONFile()
	text := a.source.hidden.Hide(string(content))
	if a.out.terminal {
		text = display.JSON(text)
	}
	fmt.Fprint(a.command.Stdout, text)
	for _, w := range a.source.inputWarnings(loaded) {
		a.command.Hint(w.Text)
	}
	if len(hidden) > 0 {
		a.command.Hint("omitted secrets: " + strings.Join(hidden, ", "))
	}
	return 0
}

// permissionHint names the user of this process, because services often run as a user of their own.
func permissionHint() string {
	return fmt.Sprintf("this process is running as user %s, which does not have the required permission", userName())
}

// printCheckedUser prints whose permissions were checked if this is root, since an agent that runs
// as another user may lack permissions.
func (a *agentProcess) printCheckedUser() {
	if os.Geteuid() == 0 && !a.precedesReload() {
		a.out.output(fmt.Sprintf("Checked with the permissions of %s; if the agent runs as another user, "+
			"run this command as that user", userName()))
	}
}

// userName returns the name of the effective user, or its number if it has no name.
func userName() string {
	id := fmt.Sprint(os.Geteuid())
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
