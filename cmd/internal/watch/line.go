package watch

import (
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// style is a text attribute of a terminal, as the parameter of its control sequence.
type style string

const (
	plain  style = ""
	bold   style = "1"
	faint  style = "2"
	red    style = "31"
	green  style = "32"
	yellow style = "33"
	alarm  style = "1;31"
)

// span is a part of a line with one style. Its text is printable.
type span struct {
	text  string
	style style
}

// line is a line of the screen.
type line []span

// text returns the line without styles.
func (l line) text() string {
	var b strings.Builder
	for _, s := range l {
		b.WriteString(s.text)
	}
	return b.String()
}

// styled returns the line with control sequences.
func (l line) styled() string {
	var b strings.Builder
	for _, s := range l {
		if s.style == plain || s.text == "" {
			b.WriteString(s.text)
			continue
		}
		b.WriteString("\x1b[" + string(s.style) + "m" + s.text + "\x1b[0m")
	}
	return b.String()
}

// cut returns the beginning of the line that fits into size cells. An ellipsis replaces the rest.
func (l line) cut(size int) line {
	if cells(l.text()) <= size {
		return l
	}
	var short line
	for _, s := range l {
		n := cells(s.text)
		if n >= size { // leaves no room for the ellipsis
			return append(short, span{truncate(s.text+"…", size), s.style})
		}
		short = append(short, s)
		size -= n
	}
	return short
}

// cells returns how many columns of a terminal s takes.
func cells(s string) int {
	n := 0
	for _, r := range s {
		n += runeCells(r)
	}
	return n
}

func runeCells(r rune) int {
	switch {
	case r < 0x300: // no combining or wide characters
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// truncate shortens s to size columns. An ellipsis replaces the rest.
func truncate(s string, size int) string {
	if cells(s) <= size {
		return s
	}
	used := 0
	for i, r := range s {
		used += runeCells(r)
		if used > size-1 {
			if size < 1 {
				return ""
			}
			return s[:i] + "…"
		}
	}
	return s
}

// pad appends spaces up to size columns.
func pad(s string, size int) string { return s + strings.Repeat(" ", max(size-cells(s), 0)) }
