package file

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// UnmarshalText is json.Unmarshal for the content of a text file, see DecodeText. A second line of
// the error names the position and the probable cause.
func UnmarshalText(content []byte, to any) error {
	text, err := DecodeText(content)
	if err != nil {
		return err
	}
	err = json.Unmarshal(text, to)
	if hint := SyntaxHint(text, err); hint != "" {
		return fmt.Errorf("%w\nhint: %s", err, hint)
	}
	return err
}

// SyntaxHint returns where err, an error of encoding/json, occurred in text, and what probably has
// to be changed there. It returns "" for errors that are not about syntax.
func SyntaxHint(text []byte, err error) string {
	if len(bytes.TrimSpace(text)) == 0 && err != nil {
		return "the file is empty"
	}
	_, isSyntax := errors.AsType[*json.SyntaxError](err)
	if !isSyntax && !errors.Is(err, io.ErrUnexpectedEOF) {
		return ""
	}
	offset := validBytes(text)
	if offset == len(text) {
		return `unexpected end of file: a closing }, ] or " is missing`
	}
	before, rest := text[:offset], text[offset:]
	line, column := Position(before)
	hint := fmt.Sprintf("line %d, column %d", line, column)
	if cause := syntaxCause(before, rest); cause != "" {
		hint += ": " + cause
	}
	return hint
}

const jsonSpace = " \t\r\n"

// newDecoder returns a decoder that accepts what package json does.
func newDecoder(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// validBytes returns the offset of the first syntax error in text. That is the length of text if it
// is valid or only ends too early.
func validBytes(text []byte) int {
	d := newDecoder(text)
	_, err := d.ReadValue()
	if err == nil {
		return len(text) - len(bytes.TrimLeft(text[d.InputOffset():], jsonSpace))
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		return int(e.ByteOffset)
	}
	return len(text)
}

// syntaxCause returns what to change at the beginning of rest, or "" if that is unknown.
func syntaxCause(before, rest []byte) string {
	r, _ := utf8.DecodeRune(rest)
	// What could be written instead of rest shows the place in the grammar.
	allows := func(next string) bool {
		return validBytes(slices.Concat(before, []byte(next))) == len(before)+len(next)
	}
	inString, afterValue := allows("?"), allows(",")
	switch {
	// Inside a string no other cause applies, so these two cases come first.
	case inString && r == '\\':
		return `write \\ for a backslash`
	case inString:
		return `a string cannot span lines; write \n for a newline and \t for a tab`
	case bytes.HasPrefix(rest, []byte("```")):
		return "remove the lines that begin with ```"
	case r == '#', bytes.HasPrefix(rest, []byte("//")), bytes.HasPrefix(rest, []byte("/*")):
		return "remove this comment: JSON does not allow comments"
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		return fmt.Sprintf("remove the comma before %c", r)
	case r == ',' && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		return "remove one of the two commas"
	case strings.ContainsRune(`'“”„‟‘’‚«»`, r):
		return `use " to quote strings`
	case isInvisible(r):
		return fmt.Sprintf("remove the invisible character %U", r)
	case r == '=' && allows(":"):
		return "put : between a key and its value"
	case afterValue && continuesWord(before, r):
		return quotationMarks // for example 10.0.0.1, 30s or 0600
	case afterValue && lacksComma(before, rest):
		return "a comma is missing before this point"
	case afterValue:
		return ""
	case allows(`"":`):
		return quotationMarks
	case !bytes.ContainsAny(before, "{["):
		return "the file is not JSON"
	case r == 'T', r == 'F', r == 'N':
		return "write true, false and null in lower case; strings must be quoted"
	case unicode.IsLetter(r):
		return quotationMarks
	}
	return ""
}

const quotationMarks = `strings must be quoted, as in "text"`

// lacksComma reports whether rest begins with a key or a value that would be valid after a comma.
// A comma does not repair a wrong bracket, or the inner quotation marks of "echo "$X"".
func lacksComma(before, rest []byte) bool {
	next := newDecoder(rest)
	if _, err := next.ReadToken(); err != nil {
		return false
	}
	tokenBytes := int(next.InputOffset())
	gained := validBytes(slices.Concat(before, []byte(","), rest)) - len(before) - len(",")
	if bytes.HasSuffix(before, []byte(`"`)) {
		return gained > tokenBytes // the 5 in "sleep "5"" is valid, but the next byte is not
	}
	return gained >= tokenBytes
}

// isInvisible reports whether r cannot be seen, and is not white space for JSON. The line end after
// an incomplete word, such as "nul", is an error, but removing it would not help.
func isInvisible(r rune) bool {
	return (!unicode.IsGraphic(r) || unicode.IsSpace(r)) && !strings.ContainsRune(jsonSpace, r)
}

// continuesWord reports whether r belongs to the word or number at the end of before.
func continuesWord(before []byte, r rune) bool {
	last, _ := utf8.DecodeLastRune(before)
	inWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	return inWord(last) && (inWord(r) || strings.ContainsRune(".:/-_", r))
}
