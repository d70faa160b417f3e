package file

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\uFEFF"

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
	return fmt.Sprintf("line %d, column %d: %s; save the file as UTF-8", e.Line, e.Column, e.Problem)
}

// DecodeText returns the text that an editor or a shell stored in content: UTF-8, or UTF-16 with a
// byte order mark. The result is UTF-8 without a byte order mark, and its lines end in "\n". It may
// share memory with content. Other encodings are rejected with a *TextError, because a wrong guess
// would silently change keys, tokens and tags.
func DecodeText(content []byte) ([]byte, error) {
	var err error
	switch {
	case bytes.HasPrefix(content, []byte{0xFF, 0xFE}):
		content, err = decodeUTF16(content[2:], binary.LittleEndian)
	case bytes.HasPrefix(content, []byte{0xFE, 0xFF}):
		content, err = decodeUTF16(content[2:], binary.BigEndian)
	default:
		content = trimMarks(content)
		err = checkUTF8(content)
	}
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(content, '\r') >= 0 {
		content = bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n"))
		content = bytes.ReplaceAll(content, []byte("\r"), []byte("\n"))
	}
	return content, nil
}

// DecodeJSON is DecodeText for the JSON files of HashiCorp Serf, which starts whatever their
// encoding is. It reads bytes that are not valid in UTF-8 as Windows-1252, which includes Latin-1,
// if the file then begins with a JSON value. DecodeText tells whether that was necessary.
func DecodeJSON(content []byte) ([]byte, error) {
	text, err := DecodeText(content)
	if err == nil {
		return text, nil
	}
	text = fromWindows1252(trimMarks(content))
	if _, at, _ := findSyntaxError(text); at != afterEnd {
		return nil, err
	}
	return text, nil
}

// windows1252 has the characters of the bytes 0x80 to 0x9f. The others are as in Unicode.
const windows1252 = "€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ"

func fromWindows1252(content []byte) (text []byte) {
	special := []rune(windows1252)
	for len(content) > 0 {
		r, size := utf8.DecodeRune(content)
		if r == utf8.RuneError && size == 1 {
			r = rune(content[0])
			if r < 0xa0 {
				r = special[r-0x80]
			}
		}
		text, content = utf8.AppendRune(text, r), content[size:]
	}
	return text
}

// trimMarks removes byte order marks. There can be several where files were joined.
func trimMarks(content []byte) []byte {
	for bytes.HasPrefix(content, []byte(byteOrderMark)) {
		content = content[len(byteOrderMark):]
	}
	return content
}

func decodeUTF16(content []byte, order binary.ByteOrder) ([]byte, error) {
	text := make([]byte, 0, len(content)/2)
	for len(content) >= 2 {
		r, size := rune(order.Uint16(content)), 2
		if utf16.IsSurrogate(r) && len(content) >= 4 {
			r, size = utf16.DecodeRune(r, rune(order.Uint16(content[2:]))), 4
		}
		if utf16.IsSurrogate(r) || (r == utf8.RuneError && size == 4) {
			return nil, textError(text, "half a character, which is not valid in UTF-16")
		}
		if r == 0 {
			return nil, textError(text, zeroProblem)
		}
		text, content = utf8.AppendRune(text, r), content[size:]
	}
	if len(content) > 0 {
		return nil, textError(text, "half a character, which is not valid in UTF-16")
	}
	return trimMarks(text), nil
}

const zeroProblem = "a zero byte, as in binary files and in UTF-16 without a byte order mark"

func checkUTF8(content []byte) error {
	for i := 0; i < len(content); {
		r, size := utf8.DecodeRune(content[i:])
		switch {
		case r == 0:
			return textError(content[:i], zeroProblem)
		case r == utf8.RuneError && size == 1:
			return textError(content[:i], fmt.Sprintf("the byte %#02x, which is not valid in UTF-8", content[i]))
		}
		i += size
	}
	return nil
}

// textError returns an error at the character after before.
func textError(before []byte, problem string) error {
	line, column := Position(before)
	return &TextError{line, column, problem}
}

// Position returns the line and the column, both from 1, of the character that follows before.
func Position(before []byte) (line, column int) {
	before = bytes.ReplaceAll(before, []byte("\r\n"), []byte("\n"))
	before = bytes.ReplaceAll(before, []byte("\r"), []byte("\n"))
	start := bytes.LastIndexByte(before, '\n') + 1
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[start:]) + 1
}
