package file

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestErrorOfTagsFileNamesTheCause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tags.json")
	if _, _, err := ReadTags(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing file: %v", err)
	}
	const decode = "Failed to decode tags file: "
	for content, want := range map[string]string{
		`["a"]`:                             decode + "the file does not contain a JSON object",
		`"{}"`:                              decode + "the file does not contain a JSON object",
		`{"a": "", "port": 80, "z": 1}`:     decode + `the value of "port" must be quoted`,
		`{"example.com/on~": true}`:         decode + `the value of "example.com/on~" must be quoted`,
		`{"a": {"b": "c"}}`:                 decode + `the value of "a" must not be an object or an array`,
		`{"a": ["b"]}`:                      decode + `the value of "a" must not be an object or an array`,
		"{\n\"a\": \"K\xf6ln\"}":            decode + "line 2, column 8: the byte 0xf6, which is not valid in UTF-8; save the file as UTF-8",
		strings.Repeat(" ", tagsBytesMax+1): "Failed to read tags file: " + path + " is larger than 1048576 bytes",
	} {
		testutil.WriteFile(t, path, content)
		if strings.HasPrefix(want, decode) {
			want += "\nhint: check the tags file " + path
		}
		if tags, _, err := ReadTags(path); tags != nil || err == nil || err.Error() != want {
			t.Errorf("%.40q: got %q, %v, want %s", content, tags, err, want)
		}
	}
}

// HashiCorp Serf writes U+FFFD for each byte of a tag that is not valid in UTF-8.
func TestTagsFileMayHaveReplacementCharacters(t *testing.T) {
	tags, err := decodeTags([]byte(`{"escaped": "\ufffd", "plain": "` + "\uFFFD" + `"}`))
	if want := map[string]string{"escaped": "\uFFFD", "plain": "\uFFFD"}; err != nil || !maps.Equal(tags, want) {
		t.Errorf("got %q, %v, want %q", tags, err, want)
	}
}

func FuzzDecodeTags(f *testing.F) {
	f.Add([]byte(`{"role": "web", "": null}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{}`))
	f.Add([]byte(`[]`))
	f.Add([]byte(`"{}"`))
	f.Add([]byte(`{"a": 1}`))
	f.Add([]byte(`{"a": {}}`))
	f.Add([]byte(`{"a": ["b"]}`))
	f.Add([]byte(`{ "a,\": \"":"}\\", "a":"\b\f\n\r\t\/,\n" }`))
	f.Add([]byte(`{"\u00e4\ud83d\ude00":"\ud83d", "b":"\ud83d\u0041\ude00\ud83d\n"}`))
	many := make(map[string]string)
	for i := range 1000 {
		many[strconv.Itoa(i)] = ""
	}
	encode := func(tags map[string]string) []byte {
		b, _ := json.MarshalIndent(tags, "", "  ") // as the agent does; it never fails for strings
		return b
	}
	f.Add(encode(many))
	f.Fuzz(func(t *testing.T, b []byte) {
		var tags map[string]string
		var err error
		testutil.CheckMemory(t, len(b), func() { tags, err = decodeTags(b) })
		if err != nil {
			return
		}
		var want map[string]string
		if json.Unmarshal(Text(b), &want) == nil && !maps.Equal(tags, want) {
			t.Errorf("%q became %q; encoding/json: %q", b, tags, want)
		}
		again, err := decodeTags(encode(tags))
		if err != nil || !maps.Equal(again, tags) {
			t.Errorf("%q became %q, %v", tags, again, err)
		}
	})
}
