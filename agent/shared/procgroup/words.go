package procgroup

import (
	"regexp"
	"strings"
	"sync"
)

// word matches a word of a command: a quoted one with its text in group 1 or 2, or a plain one in
// group 3. Quotation marks inside a word are plain text, as in a query of jq. Backslashes are plain
// text, as in a path of Windows.
var word = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`"([^"]*)"(?:\s|$)|'([^']*)'(?:\s|$)|(\S+)`)
})

// Words splits a command at white space. A word in single or double quotes can contain white space
// and the other kind of quotes.
func Words(command string) (words []string) {
	for _, m := range word().FindAllStringSubmatch(command, -1) {
		words = append(words, m[1]+m[2]+m[3])
	}
	return words
}

// shellSyntax matches a plain word that was written for a shell.
var shellSyntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\d?[<>]|^[|&;]+$|;$|^\$[A-Za-z]|\$[({]`)
})

// expansion matches what a shell replaces also in a quoted word.
var expansion = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\$[A-Za-z({]`)
})

// beforeScript matches the start of a command whose next word may be a script: that of a shell, or
// an argument of a program in whose language $ has a meaning.
var beforeScript = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(^|[\s/\\"'])(` +
		`(\w*sh|su|runuser|flock|powershell|cmd)(\.exe)?["']?\s(.*\s)?(-[a-z]*c|-command|/c)\s+(--\s+)?|` +
		`(ssh|[gm]?awk|jq|perl|php|ruby)(\.exe)?["']?\s.*)$`)
})

// Mistake returns why a command probably does not do what was meant, as "problem; remedy", or "".
func Mistake(command string) string {
	for _, at := range word().FindAllStringSubmatchIndex(command, -1) {
		text, plain := command[at[0]:at[1]], ""
		needsShell := expansion().MatchString(text) && !beforeScript().MatchString(command[:at[0]])
		if isPlain := at[6] >= 0; isPlain {
			plain, needsShell = text, shellSyntax().MatchString(text)
		}
		switch {
		case needsShell && !strings.Contains(text, "{{"):
			return `programs run without a shell, so variables and pipes are passed as arguments; use sh -c "COMMAND" or a script`
		case strings.Count(plain, `"`)%2 == 1 || strings.Count(plain, "'")%2 == 1 || strings.IndexAny(plain, `"'`) == 0:
			return `quotes that do not enclose a whole word are passed to the program; write "--name=a b", not --name="a b"`
		}
	}
	return ""
}
