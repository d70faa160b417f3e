package valuetable

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrTooLong is the error of a text that exceeds TextBytesMax.
var ErrTooLong = fmt.Errorf("a value can be at most %d bytes", TextBytesMax)

// changeNamesMax limits the names in a change, so that it fits into a request. An agent would close
// the connection after a larger one, and the writer would not learn that nothing has changed. The
// limit exceeds ValuesMax, because the backup of a table that a merge has overfilled is valid.
const changeNamesMax = 4 * ValuesMax

// tooManyNamesError is the ErrFull of a change with that many names.
type tooManyNamesError int

func (e tooManyNamesError) Error() string {
	return fmt.Sprintf("the change has %d names, but a cluster can have at most %d values",
		int(e), ValuesMax)
}

func (tooManyNamesError) Unwrap() error { return ErrFull }

// Check returns an error unless name can have the text.
func Check(name, text string) error {
	if !isName(name) {
		return fmt.Errorf("invalid name %.80q: a name must start with a letter or digit, and can "+
			"have up to %d letters, digits, dots, dashes or underscores", name, NameBytesMax)
	}
	if err := checkText(text); err != nil {
		return fmt.Errorf("invalid value for %s: %w", name, err)
	}
	return nil
}

// CheckChange returns an error unless texts has names, and each name can have its text. The error
// matches ErrFull if there are far more names than a cluster can have.
func CheckChange(texts map[string]string) error {
	if len(texts) == 0 {
		return errors.New("the change does not have any names")
	}
	if len(texts) > changeNamesMax {
		return tooManyNamesError(len(texts))
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if err := Check(name, texts[name]); err != nil {
			return err
		}
	}
	return nil
}

// CheckNames is CheckChange for a change whose texts are not known yet.
func CheckNames(names []string) error {
	texts := make(map[string]string)
	for _, name := range names {
		texts[name] = ""
	}
	return CheckChange(texts)
}

func isName(name string) bool {
	for i, r := range name {
		isLetter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
		isDigit := '0' <= r && r <= '9'
		isSeparator := i > 0 && strings.ContainsRune(".-_", r)
		if !isLetter && !isDigit && !isSeparator {
			return false
		}
	}
	return name != "" && len(name) <= NameBytesMax
}

func checkText(text string) error {
	if len(text) > TextBytesMax {
		return fmt.Errorf("%w, but this one is %d", ErrTooLong, len(text))
	}
	if !utf8.ValidString(text) {
		return errors.New("a value must be UTF-8 text")
	}
	for _, r := range text {
		if unicode.IsControl(r) || r == '\u2028' || r == '\u2029' {
			return fmt.Errorf("a value must be one line without control characters, "+
				"but this one has %q", r)
		}
	}
	return nil
}

// IsInvisible reports whether r is a line end, a byte order mark or another character that a person
// does not see at the end of a text. A plain space is not, because a prefix may need one.
func IsInvisible(r rune) bool {
	const zeroWidth = "\ufeff\u200b\u200e\u200f\u2060"
	return (unicode.IsSpace(r) && r != ' ') || strings.ContainsRune(zeroWidth, r)
}
