package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// EachValue calls f for each value of a JSON object in a text file, see DecodeJSON. The values must
// not be objects or arrays. quoted reports whether value was a string; null is an empty string. An
// error of f ends the loop. If the file contains null, there are no values.
//
// Programs that embed a member are 150 KB smaller with it than with json.Unmarshal.
func EachValue(content []byte, f func(name, value string, quoted bool) error) error {
	text, err := DecodeJSON(content)
	if err != nil {
		return err
	}
	var lines bytes.Buffer // each value is on a line of its own
	if err := json.Indent(&lines, text, "", ""); err != nil {
		return withHint(text, err)
	}
	object := strings.TrimSpace(lines.String())
	if object == "null" {
		return nil
	}
	if !strings.HasPrefix(object, "{") {
		return errors.New("the file does not contain a JSON object")
	}
	for line := range strings.Lines(strings.Trim(object, "{}")) {
		line = strings.TrimRight(line, ",\n")
		if line == "" {
			continue
		}
		name, value := cutString(line)
		value = strings.TrimPrefix(value, ": ")
		quoted := true
		switch value[0] {
		case '"':
			value, _ = cutString(value)
		case 'n':
			value = ""
		case '{', '[':
			return fmt.Errorf("the value of %q must not be an object or an array", name)
		default:
			quoted = false
		}
		if err := f(name, value, quoted); err != nil {
			return err
		}
	}
	return nil
}

// cutString decodes the valid JSON string at the beginning of text and returns what follows it.
func cutString(text string) (value, rest string) {
	var b []byte
	for text = text[1:]; text[0] != '"'; {
		r, n := utf8.DecodeRuneInString(text)
		if r == '\\' {
			r, n = escaped(text)
		}
		b, text = utf8.AppendRune(b, r), text[n:]
	}
	return string(b), text[1:]
}

// escaped decodes the valid escape sequence at the beginning of text and returns its length.
func escaped(text string) (r rune, n int) {
	if text[1] != 'u' {
		const codes, values = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
		return rune(values[strings.IndexByte(codes, text[1])]), 2
	}
	unit := func(text string) rune {
		n, _ := strconv.ParseUint(text[2:6], 16, 16)
		return rune(n)
	}
	r = unit(text)
	if utf16.IsSurrogate(r) && strings.HasPrefix(text[6:], `\u`) {
		if pair := utf16.DecodeRune(r, unit(text[6:])); pair != utf8.RuneError {
			return pair, 12
		}
	}
	return r, 6 // AppendRune replaces a single surrogate
}
