package procgroup

import (
	"regexp"
	"strings"
)

// word matches a word of a command: a quoted one with its text in group 1 or 2, or a plain one in
// group 3. Quotation marks inside a word are plain text, as in a query of jq. Backslashes are plain
// text, as in a path of Windows.
var word = regexp.MustCompile(`"([^"]*)"(?:\s|$)|'([^']*)'(?:\s|$)|(\S+)`)

// Words splits a command at white space. A word in single or double quotes can contain white space
// and the other kind of quotes.
func Words(command string) (words []string) {
	for _, m := range word.FindAllStringSubmatch(command, -1) {
		words = append(words, m[1]+m[2]+m[3])
	}
	return words
}

// shellSyntax matches a plain word that was written for a shell.
var shellSyntax = regexp.MustCompile(`^\d?[<>]|^[|&;]+$|;$|^\$[A-Za-z]|\$[({]`)

// Mistake returns why a command probably does not do what was meant, as "problem; remedy", or "".
func Mistake(command string) string {
	for _, m := range word.FindAllStringSubmatch(command, -1) {
		switch plain := m[3]; {
		case shellSyntax.MatchString(plain) && !strings.Contains(plain, "{{"):
			return `programs run without a shell, so variables and pipes are passed as arguments; use sh -c "COMMAND" or a script`
		case strings.Count(plain, `"`)%2 == 1 || strings.Count(plain, "'")%2 == 1 || strings.IndexAny(plain, `"'`) == 0:
			return `quotes that do not enclose a whole word are passed to the program; write "--name=a b", not --name="a b"`
		}
	}
	return ""
}
