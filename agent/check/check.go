package check

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// The tag of a service is its name after one of these prefixes. They have the same length, so that
// a result never makes the tags too long.
const upPrefix, downPrefix = "port_", "down_"

// drainPrefix begins the tag that takes a service out for maintenance. Its value is the reason.
const drainPrefix = "drain_"

// nameBytesMax limits the name of a service to what fits into a label of DNS after "_".
const nameBytesMax = 62

// Check is the test of one service. Create it with [Parse].
type Check struct {
	name    string
	path    string // of an HTTP request; empty for other checks
	command string // program and arguments, separated by spaces; empty for other checks
}

// Parse returns the checks in texts of the forms NAME=tcp, NAME=/PATH and NAME=exec:COMMAND. The
// error has a line for each invalid text; the result has the other checks.
func Parse(texts []string) ([]Check, error) {
	var checks []Check
	var errs []error
	for _, text := range texts {
		c, err := parse(text)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("invalid check %q: %w", text, err))
		case slices.Contains(checks, c): // a file and a flag may repeat it
		case slices.ContainsFunc(checks, func(other Check) bool { return other.name == c.name }):
			errs = append(errs, fmt.Errorf("invalid check %q: the service %q has another check; want one for each", text, c.name))
		default:
			checks = append(checks, c)
		}
	}
	return checks, errors.Join(errs...)
}

func parse(text string) (Check, error) {
	name, how, _ := strings.Cut(text, "=")
	c := Check{name: name}
	command, isProgram := strings.CutPrefix(how, "exec:")
	switch {
	case how == "tcp":
	case strings.HasPrefix(how, "/"):
		c.path = how
	case isProgram && strings.TrimSpace(command) != "":
		c.command = command
	default:
		return c, errors.New("want NAME=tcp, NAME=/PATH or NAME=exec:COMMAND")
	}
	if name == "" || len(name) > nameBytesMax || strings.ContainsFunc(name, notInName) {
		return c, fmt.Errorf("want a name of 1 to %d letters, digits, dots, dashes or underscores", nameBytesMax)
	}
	if strings.ContainsFunc(c.path, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return c, errors.New("want a path of ASCII characters without spaces, encoded as in a URL; a program needs exec:")
	}
	return c, nil
}

func notInName(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
}

// port returns the port of the service in tags, or 0 if it has none.
func (c Check) port(tags map[string]string) uint16 {
	port, err := strconv.ParseUint(tags[upPrefix+c.name], 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// pauseReason completes "is paused" for tags that have no port for the service.
func (c Check) pauseReason(tags map[string]string) string {
	if value, isSet := tags[upPrefix+c.name]; isSet {
		return fmt.Sprintf("until the tag %s%s is a port from 1 to 65535, not %q", upPrefix, c.name, value)
	}
	return fmt.Sprintf("until the tag %s%s is set", upPrefix, c.name)
}

// ValidateTags returns an error if tags contains the one that c sets.
func (c Check) ValidateTags(tags map[string]string) error {
	if _, isSet := tags[downPrefix+c.name]; isSet {
		return fmt.Errorf("the tag %s%s is set by the check %q", downPrefix, c.name, c.name)
	}
	return nil
}

// Warnings returns the reasons why c cannot pass now on a member with these tags.
func (c Check) Warnings(tags map[string]string) (warnings []string) {
	if c.port(tags) == 0 {
		warnings = append(warnings, fmt.Sprintf("check %q is paused %s", c.name, c.pauseReason(tags)))
	}
	if c.command == "" {
		return warnings
	}
	if _, err := exec.LookPath(strings.Fields(c.command)[0]); err != nil {
		warnings = append(warnings, fmt.Sprintf("check %q cannot run: %v", c.name, err))
	}
	if strings.ContainsAny(c.command, `"'|&;<>$`) {
		warnings = append(warnings, fmt.Sprintf("check %q runs without a shell, so quotation marks, variables and "+
			"operators are plain text; put the command into a script", c.name))
	}
	return warnings
}
