package file

import (
	"bytes"
	"testing"
	"unicode/utf8"

	"serf/sim/testutil"
)

func TestTextEncodingsAreDecoded(t *testing.T) {
	const text = "{\n  \"city\": \"Köln 🏰\"\n}\n"
	for form, content := range testutil.TextForms(text) {
		if got, err := DecodeText([]byte(content)); err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v", form, got, err)
		}
	}
	if got, err := DecodeText([]byte("\xff\xfe\xff\xfea\x00")); err != nil || string(got) != "a" {
		t.Errorf("two byte order marks: got %q, %v", got, err)
	}
}

func TestUnknownEncodingErrorHasPosition(t *testing.T) {
	const save = "; save the file as UTF-8"
	const zeroProblem = "a zero byte, as in binary files and in UTF-16 without a byte order mark"
	for content, want := range map[string]string{
		"a\r\nK\xf6ln":               "line 2, column 2: the byte 0xf6, which is not valid in UTF-8" + save,
		"\uFEFFäö\xfc":               "line 1, column 3: the byte 0xfc, which is not valid in UTF-8" + save,
		"{\r\"a\": \"\x80\"}":        "line 2, column 7: the byte 0x80, which is not valid in UTF-8" + save,
		"\xff\xfea\x00\x00\xdeb\x00": "line 1, column 2: a damaged character" + save,
		"{\x00}\x00":                 "line 1, column 2: " + zeroProblem + "; delete it, or save the file as UTF-8",
		"\xff\xfea\x00\n\x00b":       "line 2, column 1: a damaged character" + save,
		"\xfe\xff\x00a\xd8\x3d":      "line 1, column 2: a damaged character" + save,
		"\xfe\xff\xd8\x3d\x00a\x00":  "line 1, column 1: a damaged character" + save,
		"\xff\xfe\x00\x00a\x00":      "line 1, column 1: " + zeroProblem + "; delete it, or save the file as UTF-8",
	} {
		if got, err := DecodeText([]byte(content)); err == nil || err.Error() != want {
			t.Errorf("%q: got %q, %v, want %s", content, got, err, want)
		}
	}
}

func FuzzDecodeText(f *testing.F) {
	for _, content := range testutil.TextForms("a\n\nb🏰") {
		f.Add([]byte(content))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		var text []byte
		var err error
		testutil.CheckMemoryLimit(t, len(content), 16*len(content)+4096, func() { text, err = DecodeText(content) })
		if err != nil || bytes.ContainsRune(text, utf8.RuneError) { // in UTF-16, it counts as damage
			return
		}
		for form, again := range testutil.TextForms(string(text)) {
			if got, err := DecodeText([]byte(again)); err != nil || string(got) != string(text) {
				t.Errorf("%s of %q: got %q, %v", form, text, got, err)
			}
		}
	})
}

func TestTextKeepsInvalidBytes(t *testing.T) {
	for content, want := range map[string]string{
		"": "", "\xff": "\xff", "\xff\xfe": "", "# J\xfcrgen\r\nkey\r": "# J\xfcrgen\nkey\n", "\uFEFF\xfc\x00": "\xfc\x00",
	} {
		testutil.Want(t, "the text of "+content, string(Text([]byte(content))), want)
	}
}
