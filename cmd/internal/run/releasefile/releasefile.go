// Package releasefile tells a release_file from the file of another program, which the first
// release would destroy. Package releasemember reads and writes the format.
package releasefile

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"serf/agent/shared/file"
)

// BytesMax leaves room for more services than the tags of a member can announce.
const BytesMax = 4 << 20

// ErrForeign reports a file that is not a release file.
var ErrForeign = errors.New("not a release file; fix the release_file setting, or delete the file if it is a damaged release file")

// Check returns ErrForeign if path names a regular file with other content, or the error that keeps
// it from reading such a file. What a crash leaves of a release file is not foreign.
func Check(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil // no content is at risk, and opening a pipe would block
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, BytesMax))
	if err == nil && isForeign(content) {
		return ErrForeign
	}
	return err
}

// A sector that was not written reads as one of these. The second comes from flash memory.
var zeroed, erased = strings.Repeat("\x00", 512), strings.Repeat("\xff", 512)

// unpad removes white space and the bytes of unwritten sectors.
var unpad = strings.NewReplacer(" ", "", "\t", "", "\r", "", "\n", "", "\x00", "", "\xff", "")

// header begins each release file, after unpad.
const header = `{"format":1,"node":`

// ending matches the rest of a release file whose first sector is lost, after unpad.
var ending = regexp.MustCompile(`^[[:^cntrl:]]*\}\}$|^\}$`)

func isForeign(content []byte) bool {
	raw := string(content)
	if strings.HasPrefix(raw, zeroed) || strings.HasPrefix(raw, erased) {
		// Disk images begin with zeros too, but do not continue with text.
		rest := unpad.Replace(raw)
		return rest != "" && !(utf8.ValidString(rest) && ending.MatchString(rest))
	}
	content = file.Text(content) // an editor may have changed the encoding
	var fields struct {
		Format   int             `json:"format"`
		Services json.RawMessage `json:"services"`
	}
	if json.Unmarshal(content, &fields) == nil && fields.Format > 0 && fields.Services != nil {
		return false
	}
	text := unpad.Replace(string(content))
	isEmptyOrTorn := text == "{}" || strings.HasPrefix(header, text)
	return !isEmptyOrTorn && !strings.HasPrefix(text, header)
}
