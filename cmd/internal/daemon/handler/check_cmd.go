package handler

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"unicode"
)

// cmdSyntax has the characters with a meaning for cmd outside of quotation marks.
const cmdSyntax = `"&<>()@^|`

// checkForCmd is Handler.Check for the shell of Windows. It checks only paths, because a plain name
// can be built into cmd.
func checkForCmd(script string) error {
	script = strings.TrimSpace(withoutOuterQuotes(script))
	if strings.ContainsFunc(script, unicode.IsControl) {
		return fmt.Errorf(`event handler %q cannot be run: it contains a control character; in JSON, write \\ for each \`, script)
	}
	program, rest, _ := strings.Cut(script, " ")
	if quoted, ok := strings.CutPrefix(script, `"`); ok {
		program, _, _ = strings.Cut(quoted, `"`)
		rest = ""
	} else if strings.ContainsAny(program, cmdSyntax+"/,;=") || (!strings.ContainsAny(script, cmdSyntax) && cmdFinds(script)) {
		return nil
	}
	switch {
	case !strings.Contains(program, `\`) || strings.Contains(program, "%") || cmdFinds(program):
		return nil
	case rest != "":
		return fmt.Errorf("event handler '%s' cannot be run: the file does not exist; put a path with spaces in quotation marks", program)
	}
	return fmt.Errorf("event handler '%s' cannot be run: the file does not exist", program)
}

// withoutOuterQuotes removes a pair of quotation marks around a whole command line, as "cmd /C"
// does. It keeps those that only enclose the path of the program.
func withoutOuterQuotes(script string) string {
	inner, opens := strings.CutPrefix(strings.TrimSpace(script), `"`)
	inner, closes := strings.CutSuffix(inner, `"`)
	if !opens || !closes {
		return script
	}
	quoted, _, _ := strings.Cut(inner, `"`)
	program, _, hasArguments := strings.Cut(quoted, " ")
	isCommandLine := hasArguments && !cmdFinds(quoted) && (!strings.Contains(program, `\`) || cmdFinds(program))
	if quoted == "" || isCommandLine {
		return inner
	}
	return script
}

// cmdFinds reports whether path names a file, possibly without its extension.
func cmdFinds(path string) bool {
	_, statErr := os.Stat(path)
	_, err := exec.LookPath(path)
	return statErr == nil || err == nil || errors.Is(err, exec.ErrDot)
}
