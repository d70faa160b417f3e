package auth

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"serf/agent/file"
)

const (
	fileBytesMax  = 64 << 10 // size of a tokens file; 256 entries need less than half
	entriesMax    = 256      // number of entries; each is compared with every presented token
	tokenBytesMin = 16       // shorter tokens can be guessed
	tokenBytesMax = 256
	// checkInterval is the minimum time between checks whether the file has changed.
	checkInterval = time.Second
)

// hashPrefix marks an entry that contains the SHA-256 hash of a token instead of the token.
const hashPrefix = "sha256:"

// Client is the holder of a token.
type Client struct {
	Name string // for the log
	Role Role
}

// Tokens are the tokens of a file, which is read again when it changes. They are safe for
// concurrent use.
type Tokens struct {
	path   string
	failed func(error)

	mu      sync.Mutex
	entries []entry
	info    os.FileInfo // of the version that was read last; nil if it had an error
	problem string      // the error that was reported last
	checked time.Time
}

type entry struct {
	hash [sha256.Size]byte
	Client
}

// Load reads the tokens file at path. If a later version of the file is invalid or cannot be read,
// failed, unless it is nil, is called with the error. Only the tokens of its valid lines then
// remain: a typing error must not keep a removed token valid.
func Load(path string, failed func(error)) (*Tokens, error) {
	t := &Tokens{path: path, failed: failed, checked: time.Now()}
	t.info, _ = os.Stat(path) // before reading, so that a later change is noticed
	entries, err := readEntries(path)
	if err != nil {
		return nil, err
	}
	t.entries = entries
	return t, nil
}

// Find returns the client that a token belongs to.
func (t *Tokens) Find(token string) (Client, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reload(time.Now())
	hash := sha256.Sum256([]byte(token))
	found := -1
	for i := range t.entries { // all of them, so that the time does not depend on the token
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(hash[:], t.entries[i].hash[:]), i, found)
	}
	if found < 0 {
		return Client{}, false
	}
	return t.entries[found].Client, true
}

func (t *Tokens) reload(now time.Time) {
	if now.Sub(t.checked) < checkInterval {
		return
	}
	t.checked = now
	info, err := os.Stat(t.path)
	if file.Unchanged(t.info, info) {
		return
	}
	t.info, t.entries = info, nil
	if err == nil {
		t.entries, err = readEntries(t.path)
	}
	if err == nil {
		t.problem = ""
		return
	}
	t.info = nil // a change of permissions does not show in it
	if err.Error() != t.problem && t.failed != nil {
		t.failed(err)
	}
	t.problem = err.Error()
}

// readEntries returns the valid entries of a file, also together with an error.
func readEntries(path string) ([]entry, error) {
	text, err := file.ReadText(path, fileBytesMax)
	if err != nil {
		return nil, err
	}
	entries, err := parseEntries(string(text))
	if err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return entries, err
}

var clientName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)
})

// parseEntries reads lines of role, name and token. It returns the valid ones and the first error.
// Errors contain no field, because the token may be in any of them.
func parseEntries(text string) (entries []entry, first error) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		e, err := parseEntry(fields)
		switch {
		case err != nil:
			first = cmp.Or(first, fmt.Errorf("line %d: %w", number, err))
		case len(entries) == entriesMax:
			return entries, fmt.Errorf("more than %d tokens", entriesMax)
		default:
			entries = append(entries, e)
		}
	}
	return entries, first
}

func parseEntry(fields []string) (e entry, err error) {
	if len(fields) != 3 {
		return e, fmt.Errorf("%d fields: want role, name and token", len(fields))
	}
	if e.Role, err = ParseRole(fields[0]); err != nil {
		return e, errors.New("invalid role in the first field: want none, metrics, read, event or operator")
	}
	e.Name = fields[1]
	if !clientName().MatchString(e.Name) {
		return e, errors.New("invalid name in the second field: want 1 to 64 letters, digits, dots, dashes and underscores")
	}
	if text, isHash := strings.CutPrefix(fields[2], hashPrefix); isHash {
		hash, err := hex.DecodeString(text)
		if err != nil || len(hash) != sha256.Size {
			return e, errors.New("invalid hash: want sha256: and 64 hexadecimal digits")
		}
		copy(e.hash[:], hash)
		if e.hash == sha256.Sum256(nil) || e.hash == sha256.Sum256([]byte("\n")) {
			return e, errors.New("invalid hash: it is that of an empty token")
		}
		return e, nil
	}
	if err := CheckToken(fields[2]); err != nil {
		return e, err
	}
	e.hash = sha256.Sum256([]byte(fields[2]))
	return e, nil
}

// CheckToken returns an error if a token is too short, too long or not printable ASCII text.
func CheckToken(token string) error {
	if len(token) < tokenBytesMin || len(token) > tokenBytesMax {
		return fmt.Errorf("a token has %d characters: want %d to %d", len(token), tokenBytesMin, tokenBytesMax)
	}
	for _, c := range []byte(token) {
		if c <= ' ' || c > '~' {
			return errors.New("a token contains characters that are not printable ASCII")
		}
	}
	return nil
}

// Equal compares two tokens in constant time.
func Equal(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}
