package journal

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellWord returns text as one argument of a command that is printed for users to paste into sh,
// bash, zsh or fish. The result is printable. No such argument can have a NUL or end with a
// newline; these are passed as the text \000 and \012.
func ShellWord(text string) string {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:@+,=%", r)
	}
	switch {
	case strings.ContainsFunc(text, func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }):
		return printfWord(text)
	case text == "" || text[0] == '=' || text[0] == '%' || strings.ContainsFunc(text, isSpecial):
		// Backslashes stand outside the quotes, because fish interprets them inside.
		return "'" + strings.NewReplacer("'", `'\''`, `\`, `'\\'`).Replace(text) + "'"
	}
	return text
}

// printfWord lets printf produce text, because the shells have no common escape sequences.
func printfWord(text string) string {
	var format strings.Builder
	for i, c := range []byte(text) {
		switch {
		case c == 0 || (c == '\n' && i == len(text)-1): // dropping it could name another member
			fmt.Fprintf(&format, `\134%03o`, c)
		case c < utf8.RuneSelf && (unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c))):
			format.WriteByte(c)
		default:
			fmt.Fprintf(&format, `\%03o`, c)
		}
	}
	return `"$(printf '` + format.String() + `')"`
}
