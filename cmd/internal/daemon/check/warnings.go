package check

import (
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"

	"serf/agent/shared/addrlist"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/procgroup"
)

// Warnings returns the reasons why c cannot pass now on a member with these tags, or does not test
// what was meant. It does not wait long for a hung disk, and then returns a warning that wraps
// diskwait.ErrHung.
func (c Check) Warnings(tags map[string]string) (warnings []error) {
	warn := func(format string, args ...any) {
		warnings = append(warnings, fmt.Errorf(format, args...))
	}
	if c.port(tags) == 0 {
		warn("check %q is paused %s", c.name, c.pauseReason(tags))
	}
	mistake := c.pathMistake()
	if c.command != "" {
		mistake = procgroup.Mistake(c.command)
		err, diskErr := diskwait.Look("check "+c.command, func() error { return checkCommand(procgroup.Words(c.command)) })
		if diskErr != nil {
			warn("cannot check the program of check %q: %w", c.name, diskErr)
		} else if err != nil {
			warn("check %q cannot run: %w", c.name, err)
		}
	}
	if mistake != "" {
		warn("check %q: %s", c.name, mistake)
	}
	return warnings
}

func checkCommand(words []string) error {
	path, err := exec.LookPath(words[0])
	if err != nil || runtime.GOOS == "windows" {
		return err
	}
	if program, err := procgroup.CheckCommand(words, true); err != nil {
		return fmt.Errorf("%s: %w", quote(program), err)
	}
	if procgroup.NeedsShell(path) {
		return fmt.Errorf("%s does not specify an interpreter; start it with a line such as #!/bin/sh", quote(path))
	}
	return nil
}

var (
	furtherCheck = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[,;][\w.-]+=(/|tcp$|exec:|https?://)`) })
	hostInPath   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(/:\d+|//localhost|//[\w.-]+:\d+)(/|$)`) })
)

// pathMistake returns what is mistyped in the path of a request, as "problem; remedy", or "". It
// does not quote the path, which may have a token.
func (c Check) pathMistake() string {
	path, _, _ := strings.Cut(c.path, "?") // a query can have any text
	switch {
	case furtherCheck().MatchString(path):
		return "its path contains another check; put each in its own flag or list element"
	case addrlist.IsTemplate(path):
		return "its path contains an unexpanded variable; use its value instead"
	case strings.TrimRight(path, `",`) != path:
		return "its path ends with a quotation mark or a comma, which is sent as part of the request; remove it"
	case hostInPath().MatchString(path):
		return "its path starts with a host or a port; use a URL such as http://localhost:8080/healthz"
	case c.host == "" && isInstalledProgram(path):
		return "its path is a program, but would be requested over HTTP; prefix it with exec:"
	}
	return ""
}

// isInstalledProgram looks only at shell scripts and the usual folders. In a container, /health or
// /bin/ping may be both a program and a route.
func isInstalledProgram(path string) bool {
	isInFolder := strings.HasPrefix(path, "/usr/") || strings.HasPrefix(path, "/opt/") || strings.HasPrefix(path, "/etc/")
	if !isInFolder && !strings.HasSuffix(path, ".sh") {
		return false
	}
	// The path is more probably a route, so a hung disk is not worth a warning.
	isProgram, _ := diskwait.Look("route "+path, func() bool {
		_, err := exec.LookPath(path)
		return err == nil
	})
	return isProgram
}
