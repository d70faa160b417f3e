package doctor

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"serf/agent/journal"
)

// withArgument returns a command that ends with a text that a user or another member has chosen.
// Text with unprintable characters is replaced by placeholder: terminals and the escaping of the
// output would change it, and with it the meaning of the command.
func withArgument(command, text, placeholder string) string {
	if strings.ContainsFunc(text, func(c rune) bool { return c == utf8.RuneError || !unicode.IsPrint(c) }) {
		return command + " " + placeholder
	}
	if strings.HasPrefix(text, "-") {
		command += " --"
	}
	return command + " " + journal.ShellWord(text)
}

// inRemedy returns the name of a member for the text of a remedy, which may be pasted as a whole.
// Its address stands for a name that a shell would interpret.
func (p *peer) inRemedy() string {
	if journal.ShellWord(p.name) != p.name {
		return p.addr.Addr().String()
	}
	return p.name
}

// forceLeave returns the remedy that removes a member.
func forceLeave(name string) string {
	const instead = "with its name, which has special characters (see serf members -format=json)"
	if name == "-v" || name == "--version" { // the program takes them for flags, even after --
		return "POST /v1/members/" + name + "/force-leave"
	}
	return withArgument("serf force-leave", name, instead)
}
