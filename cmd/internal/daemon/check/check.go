package check

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"serf/agent/shared/procgroup"
	"serf/agent/shared/servicetag"
)

// nameBytesMax limits the name of a service to what fits into a label of DNS after "_".
const nameBytesMax = 62

// Check is the test of one service. Create it with [Parse].
type Check struct {
	name    string
	path    string // of an HTTP request; empty for other checks
	command string // program and arguments; empty for other checks

	// The parts of a URL; zero for other checks.
	host    string // as written, with or without a port
	urlPort uint16
	tls     bool

	isForwarded bool // asks as a load balancer that has received HTTPS; see follow
	// handshakeMax limits the TLS handshake. If it is 0, only the limit of the request applies.
	handshakeMax time.Duration

	network Network // nil for that of this host
}

// Parse returns the checks in texts of the forms NAME=tcp, NAME=/PATH, NAME=URL and
// NAME=exec:COMMAND. The error has a line for each invalid text; the result has the other checks.
func Parse(texts []string) ([]Check, error) {
	var checks []Check
	var errs []error
	for _, text := range texts {
		c, err := parse(text)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("invalid check %q: %w", userInfo.ReplaceAllString(text, "://***@"), err))
		case slices.Contains(checks, c): // a file and a flag may repeat it
		case slices.ContainsFunc(checks, func(other Check) bool { return other.name == c.name }):
			errs = append(errs, fmt.Errorf("invalid check %q: the service %q already has a check; want one check per service", text, c.name))
		default:
			checks = append(checks, c)
		}
	}
	return checks, errors.Join(errs...)
}

// userInfo matches the user and password of a URL, even of an invalid one. Errors end up in the
// log, which more users can read than the configuration.
var userInfo = regexp.MustCompile(`://.*@`)

func parse(text string) (Check, error) {
	name, how, _ := strings.Cut(text, "=")
	c := Check{name: name}
	command, isProgram := strings.CutPrefix(how, "exec:")
	switch {
	case how == "tcp":
		// This check needs only the port in the tag.
	case strings.HasPrefix(how, "/"):
		c.path = how
	case strings.HasPrefix(how, "http://"), strings.HasPrefix(how, "https://"):
		if err := c.setURL(how); err != nil {
			return c, err
		}
	case isProgram && len(procgroup.Words(command)) > 0:
		c.command = command
	default:
		return c, errors.New("want NAME=tcp, NAME=/PATH, NAME=http[s]://HOST[:PORT]/PATH or NAME=exec:COMMAND")
	}
	if name == "" || len(name) > nameBytesMax || strings.ContainsFunc(name, notInName) {
		return c, fmt.Errorf("want a name of 1 to %d letters, digits, dots, dashes or underscores", nameBytesMax)
	}
	if strings.ContainsFunc(c.path, notInURL) {
		return c, errors.New("want a URL-encoded ASCII path without spaces; to run a program, use exec:")
	}
	return c, nil
}

func (c *Check) setURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || strings.ContainsFunc(text+u.Host, notInURL) {
		return errors.New("want a URL such as https://www.example.com:8443/healthz, in ASCII and without spaces")
	}
	if u.User != nil {
		return errors.New("want a URL without a user and password; for a check that logs in, use exec:")
	}
	c.host, c.path, c.tls, c.urlPort = u.Host, u.RequestURI(), u.Scheme == "https", 80
	if c.tls {
		c.urlPort = 443
	}
	if u.Port() != "" {
		c.urlPort = parsePort(u.Port())
		if c.urlPort == 0 {
			return errors.New("want a port from 1 to 65535")
		}
	}
	return nil
}

func (c Check) isProgram() bool { return c.command != "" }

// IsTCP reports whether the check only opens a connection.
func (c Check) IsTCP() bool { return c.path == "" && !c.isProgram() }

// hostName returns the host of the URL without its port, or "" for other checks.
func (c Check) hostName() string { return (&url.URL{Host: c.host}).Hostname() }

func notInURL(r rune) bool { return r <= ' ' || r > '~' }

func notInName(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
}

// port returns the port of the service in tags, or 0 if it has none.
func (c Check) port(tags map[string]string) uint16 { return parsePort(tags[c.keys().PortKey()]) }

// keys returns the source of the keys of the service's tags.
func (c Check) keys() servicetag.Name { return servicetag.Name(c.name) }

func parsePort(text string) uint16 {
	port, _ := servicetag.ParsePort(text)
	return port
}

// pauseReason completes "is paused" for tags that have no port for the service.
func (c Check) pauseReason(tags map[string]string) string {
	key := c.keys().PortKey()
	if value, isSet := tags[key]; isSet {
		return fmt.Sprintf("until the tag %s is a port from 1 to 65535, not %q", key, value)
	}
	return fmt.Sprintf("until the tag %s is set", key)
}

// ValidateTags returns an error if tags contains the one that c sets.
func (c Check) ValidateTags(tags map[string]string) error {
	key := c.keys().DownKey()
	if _, isSet := tags[key]; isSet {
		return fmt.Errorf("the tag %s is set by the check %q", key, c.name)
	}
	return nil
}
