package file

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ReadText returns the content of a text file as UTF-8; see DecodeText. It fails if there are more
// than bytesMax bytes.
func ReadText(path string, bytesMax int) ([]byte, error) {
	content, err := Read(path, bytesMax)
	if err != nil {
		return nil, err
	}
	text, err := DecodeText(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// A TextError reports that a file is neither UTF-8 nor UTF-16, and the position of the error.
type TextError struct {
	Line, Column int // the first one is 1; a column is one character
	Problem      string
}

func (e *TextError) Error() string {
	remedy := "save the file as UTF-8"
	if e.Problem == zeroByte { // it is valid in UTF-8, so an editor would keep it
		remedy = "delete it, or " + remedy
	}
	return fmt.Sprintf("line %d, column %d: %s; %s", e.Line, e.Column, e.Problem, remedy)
}

const zeroByte = "a zero byte, as in binary files and in UTF-16 without a byte order mark"

// Text returns the text that an editor or a shell stored in content: UTF-8, or UTF-16 with a byte
// order mark. The result has no byte order mark, and its lines end in "\n". Bytes that are not
// valid in UTF-8 stay as they are, so use Text only if they cannot change a value unnoticed, as in
// a PEM file.
func Text(content []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // these never fail
	text = bytes.TrimLeft(text, "\uFEFF")                                      // some tools add a mark to a file that has one
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

// DecodeText is Text for files in which a wrong byte would change a value, such as a token or a
// tag. It rejects other encodings and damaged characters with a *TextError.
func DecodeText(content []byte) ([]byte, error) {
	text := Text(content)
	// The decoder of UTF-16 replaces damaged characters with U+FFFD. In UTF-8, that character is
	// valid: a tags file has it if a tag does.
	isUTF8 := utf8.Valid(content)
	i := bytes.IndexFunc(text, func(r rune) bool { return r == 0 || (r == utf8.RuneError && !isUTF8) })
	if i < 0 {
		return text, nil
	}
	problem := "a damaged character"
	if r, size := utf8.DecodeRune(text[i:]); r == 0 {
		problem = zeroByte
	} else if size == 1 {
		problem = fmt.Sprintf("the byte %#02x, which is not valid in UTF-8", text[i])
	}
	line, column := Position(text[:i])
	return nil, &TextError{line, column, problem}
}

// Position returns the line and the column, both from 1, of the character that follows before,
// which is the beginning of a result of Text.
func Position(before []byte) (line, column int) {
	start := bytes.LastIndexByte(before, '\n') + 1
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[start:]) + 1
}
