package file

import "strings"

// This file finds the first syntax error in JSON. Package json does that too, but the texts and the
// offsets of its errors depend on the version of Go.

// A place says what the grammar of JSON expects at a position.
type place int

const (
	inValue    place = iota // the start of a value, or the rest of a number, true, false or null
	inString                // a character of a string
	inEscape                // the rest of an escape sequence
	beforeKey               // a key
	afterKey                // a colon
	afterValue              // a comma, or the end of the object or the array
	afterEnd                // nothing, because the outermost value has ended
)

// findSyntaxError returns the offset and the place of the first byte that is not valid in JSON. If
// text ends too early, the offset is its length. found is false if text is valid.
func findSyntaxError(text []byte) (offset int, at place, found bool) {
	s := syntaxScanner{text: text}
	for valid := true; valid; {
		s.acceptAll(jsonSpace)
		valid = s.token()
	}
	return s.offset, s.place, s.place != afterEnd || s.offset < len(text)
}

const (
	jsonSpace = " \t\r\n"
	digits    = "0123456789"
)

// syntaxScanner reads JSON. A method that returns false stops at the byte that it cannot read.
type syntaxScanner struct {
	text    []byte
	offset  int    // of the next byte
	place   place  // of the next byte
	closers []byte // the } or ] of each open object or array
}

// token reads what s.place expects.
func (s *syntaxScanner) token() bool {
	switch {
	case s.place == inValue && s.accept("{"):
		s.open('}')
	case s.place == inValue && s.accept("["):
		s.open(']')
	case s.place == inValue && s.scalar():
		s.endValue()
	case s.place == beforeKey && s.accept(`"`) && s.restOfString():
		s.place = afterKey
	case s.place == afterKey && s.accept(":"):
		s.place = inValue
	case s.place == afterValue && s.accept(","):
		s.beginElement()
	case s.place == afterValue && s.accept(string(s.closers[len(s.closers)-1])):
		s.closers = s.closers[:len(s.closers)-1]
		s.endValue()
	default:
		return false
	}
	return true
}

// open continues after the first byte of an object or an array.
func (s *syntaxScanner) open(closer byte) {
	s.acceptAll(jsonSpace)
	if s.accept(string(closer)) {
		s.endValue()
		return
	}
	s.closers = append(s.closers, closer)
	s.beginElement()
}

func (s *syntaxScanner) beginElement() {
	s.place = inValue
	if s.closers[len(s.closers)-1] == '}' {
		s.place = beforeKey
	}
}

func (s *syntaxScanner) endValue() {
	s.place = afterValue
	if len(s.closers) == 0 {
		s.place = afterEnd
	}
}

func (s *syntaxScanner) scalar() bool {
	if s.accept(`"`) {
		return s.restOfString()
	}
	for _, word := range []string{"true", "false", "null"} {
		if s.accept(word[:1]) {
			return s.acceptEach(strings.Split(word[1:], "")...)
		}
	}
	return s.number()
}

func (s *syntaxScanner) number() bool {
	s.accept("-")
	if !s.accept("0") && !s.acceptAll(digits) {
		return false
	}
	if s.accept(".") && !s.acceptAll(digits) {
		return false
	}
	if s.accept("eE") {
		s.accept("+-")
		return s.acceptAll(digits)
	}
	return true
}

// restOfString reads what follows the first quotation mark.
func (s *syntaxScanner) restOfString() bool {
	const hex = digits + "abcdefABCDEF"
	for !s.accept(`"`) {
		switch {
		case s.offset == len(s.text) || s.text[s.offset] < ' ':
			s.place = inString
			return false
		case !s.accept(`\`):
			s.offset++
		case !s.accept(`"\/bfnrt`) && !s.acceptEach("u", hex, hex, hex, hex):
			s.place = inEscape
			return false
		}
	}
	return true
}

// accept reads one byte if it is in set.
func (s *syntaxScanner) accept(set string) bool {
	if s.offset == len(s.text) || strings.IndexByte(set, s.text[s.offset]) < 0 {
		return false
	}
	s.offset++
	return true
}

// acceptAll reads bytes while they are in set, and reports whether there was at least one.
func (s *syntaxScanner) acceptAll(set string) (found bool) {
	for s.accept(set) {
		found = true
	}
	return found
}

// acceptEach reads one byte of each set.
func (s *syntaxScanner) acceptEach(sets ...string) bool {
	for _, set := range sets {
		if !s.accept(set) {
			return false
		}
	}
	return true
}
