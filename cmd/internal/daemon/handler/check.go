package handler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"serf/agent/shared/addrlist"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/procgroup"
)

const (
	// shellSyntax has the characters with which the shell may change the meaning of a word.
	shellSyntax = "$`*?[]{}()<>|&;'\"\\~=#!"
	// syntaxTimeout limits the time in which the shell parses a script.
	syntaxTimeout = 5 * time.Second

	// anyKind is a regular expression for the first part of a filter.
	anyKind = `(user|query|run|release|member-(join|leave|failed|update|reap|\*))`

	wantFilter = "a filter starts with user:, query:, run: or release:, in lower case and without spaces"
	wantForm   = "write FILTER=SCRIPT, as in user:NAME=SCRIPT"
)

var (
	// filterAsProgram matches scripts such as "user:purge /bin/purge" and "run deploy=/bin/deploy".
	filterAsProgram = pattern(`^['"]?` + anyKind + `([:,]|[.-][\w.-]+=|\s+[\w./]|$)|^member-\*=`)
	// furtherFilter matches a filter in the middle of a text.
	furtherFilter = pattern(`[\s,;|]((user|query|run|release):|member-(join|leave|failed|update|reap)\b)`)
	// onlyAssignment matches scripts such as "run_deploy=/bin/deploy -v".
	onlyAssignment = pattern(`^[\w-]+=[\w./-]+( +-|$)`)
	// plainStart matches the start of a script or a filter. What follows may have a password.
	plainStart = pattern(`^['"=]?[\w./*-]*(:[\w.*-]*)?`)
)

func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// Check returns an error if the handler is plainly mistyped, or if the program at the beginning of
// its script cannot run now, or the one that timeout, flock or sudo would start there. It does not
// look up programs without a path, which may be commands of the shell. It does not wait long for a
// hung disk, and then returns an error that says so.
func (h Handler) Check() error {
	script := strings.TrimLeft(h.Script, " \t\n")
	// A script that begins with "[" or "$HOME" has no plain start by which the user could find it.
	label := cmp.Or(plainStart().FindString(script), plainStart().FindString(h.filters()))
	err, diskErr := diskwait.Look("handler "+script, func() error {
		if mistake := scriptMistake(script); mistake != "" {
			return cannotRun(label, errors.New(mistake))
		}
		return checkScript(script, label)
	})
	if diskErr != nil {
		return fmt.Errorf("cannot check event handler '%s': %w", label, diskErr)
	}
	if err != nil {
		return err
	}
	for _, e := range h.entries {
		_, name, _ := strings.Cut(e.text, ":")
		if mistake := nameMistake(name); mistake != "" {
			return fmt.Errorf("event handler for '%s' only matches events with the exact name in its filter, which %s",
				plainStart().FindString(e.text), mistake)
		}
	}
	return nil
}

func cannotRun(program string, cause error) error {
	return fmt.Errorf("event handler '%s' cannot be run: %w", program, cause)
}

// nameMistake returns what is wrong with the NAME in user:NAME, as "problem; remedy", or "".
func nameMistake(name string) string {
	switch {
	case strings.TrimSpace(name) != name:
		return "begins or ends with a space; remove the space"
	case furtherFilter().MatchString(name):
		return "contains another filter; separate filters with commas"
	case strings.HasSuffix(name, "*"):
		return "ends with *; list each name, or omit the name to match all"
	case addrlist.IsTemplate(name):
		return "contains an unexpanded variable; use its value instead"
	case strings.IndexAny(name, addrlist.Quotes) == 0:
		return "begins with a quotation mark; remove the quotation marks"
	}
	return ""
}

// scriptMistake returns why script is not what the user meant as the script, or "".
func scriptMistake(script string) string {
	first := script
	if i := strings.IndexAny(script, " \t\n"); i >= 0 {
		first = script[:i]
	}
	switch {
	case isMistypedFilter(first):
		return wantFilter
	case strings.HasPrefix(first, "="):
		return "the script begins with =; " + wantForm
	case filterAsProgram().MatchString(script) && !isProgram(strings.Trim(first, `'"`)):
		return "the shell would treat this filter as a program; " + wantForm
	case onlyAssignment().MatchString(script):
		return "the text before = is not a filter, and the script does not run a program; " + wantForm
	}
	// After a character of the shell, the rest of the word may be a text or a comment.
	program := first
	if i := strings.IndexAny(first, shellSyntax); i >= 0 {
		program = first[:i]
	}
	switch {
	case furtherFilter().MatchString(program):
		return "it contains another handler; put each in its own flag or list element"
	case runtime.GOOS != "windows" && strings.ContainsAny(program, "\r\u00A0\u200B\uFEFF") && !isProgram(program):
		return "the program name contains an invisible character, such as a Windows line ending; remove it"
	}
	return ""
}

// isMistypedFilter reports whether the first word of a script has the form KIND:NAME=, such as
// "Run:deploy=x". A single letter can be a drive of Windows.
func isMistypedFilter(word string) bool {
	kind, rest, _ := strings.Cut(word, ":")
	isNoLetter := func(r rune) bool { return !unicode.IsLetter(r) }
	return len(kind) > 1 && strings.Contains(rest, "=") && !strings.ContainsFunc(kind, isNoLetter)
}

func isProgram(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil || errors.Is(err, exec.ErrDot)
}

// checkScript returns an error if the shell cannot start the first program of script. label stands
// for the whole script in that error.
func checkScript(script, label string) error {
	if runtime.GOOS == "windows" {
		return checkForCmd(script)
	}
	words := strings.Fields(script)
	if i := slices.IndexFunc(words, func(word string) bool { return strings.ContainsAny(word, shellSyntax) }); i >= 0 {
		words = words[:i]
	}
	isPlain := !strings.ContainsAny(script, shellSyntax+"\n")
	if program, err := procgroup.CheckCommand(words, isPlain); err != nil {
		return cannotRun(program, err)
	}
	switch {
	case isQuotedCommand(script):
		return cannotRun(label, errors.New("the quotation marks make the arguments part of the program name; remove them"))
	case strings.ContainsAny(script, "'\"`(){}<>|&;") && hasSyntaxError(script):
		return cannotRun(label, errors.New("/bin/sh reports a syntax error in the script; check its quoting, and use bash -c for bash syntax"))
	}
	return nil
}

// isQuotedCommand reports whether script is a program and its arguments in one pair of quotes.
func isQuotedCommand(script string) bool {
	words := procgroup.Words(script)
	if len(words) != 1 {
		return false
	}
	program, _, hasArguments := strings.Cut(words[0], " ")
	return hasArguments && isProgram(program) && !isProgram(words[0])
}

// hasSyntaxError lets the shell parse script without running it. It drops the message of the shell,
// which may quote a password.
func hasSyntaxError(script string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), syntaxTimeout)
	defer cancel()
	exit, hasExited := errors.AsType[*exec.ExitError](procgroup.Run(ctx, procgroup.SyntaxTest(script)))
	return hasExited && exit.ExitCode() > 0
}
