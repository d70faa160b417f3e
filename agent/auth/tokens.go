package auth

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/shared/file"
)

const (
	fileBytesMax  = 64 << 10 // size of a tokens file; 256 entries need less than half
	entriesMax    = 256      // number of entries; each is compared with every presented token
	tokenBytesMin = 16       // shorter tokens can be guessed
	tokenBytesMax = 256
	// checkInterval is how long a token stays valid without a check whether its file has changed.
	checkInterval = time.Second
)

// hashPrefix marks an entry that contains the SHA-256 hash of a token instead of the token.
const hashPrefix = "sha256:"

// Client is the holder of a token.
type Client struct {
	Name string // for the log
	Role Role
}

// Tokens are the tokens of files, which are read again when they change. A pipe is read only once.
// Tokens are safe for concurrent use.
type Tokens struct{ files []*tokenFile }

// tokenFile is one file with tokens.
type tokenFile struct {
	path   string
	parse  func(text string) ([]entry, error) // returns the valid entries, also with an error
	failed func(error)

	mu       sync.Mutex
	follower file.Follower
	entries  []entry
	problem  string // the error that was reported last
	checked  time.Time
}

type entry struct {
	hash [sha256.Size]byte
	Client
}

// Load reads the tokens file at path. If a later version of the file is invalid or cannot be read,
// failed, unless it is nil, is called with the error. Only the tokens of its valid lines then
// remain: a typing error must not keep a removed token valid.
func Load(path string, failed func(error)) (*Tokens, error) {
	f := newTokenFile(path, parseEntries, failed)
	if err := f.read(); err != nil {
		return nil, err
	}
	return &Tokens{files: []*tokenFile{f}}, nil
}

// WithOperatorFile returns the tokens of t, which may be nil, and the token in the file at path.
// That file contains only a token, which has the name rpc_auth and the role Operator. token is what
// the caller has read from it, because a pipe cannot be read again. If the file later is empty or
// cannot be read, it has no valid token, and failed is called as with Load.
func (t *Tokens) WithOperatorFile(path, token string, failed func(error)) *Tokens {
	f := newTokenFile(path, parseOperatorToken, failed)
	if file.IsPipe(path) || f.read() != nil {
		f.entries, _ = parseOperatorToken(token)
	}
	if t == nil {
		t = new(Tokens)
	}
	return &Tokens{files: slices.Concat([]*tokenFile{f}, t.files)}
}

// Find returns the client that a token belongs to.
func (t *Tokens) Find(token string) (Client, bool) {
	hash := sha256.Sum256([]byte(token))
	// A script may use a token immediately after it has written the file.
	for _, ageMax := range []time.Duration{checkInterval, 0} {
		for _, f := range t.files {
			if client, ok := f.find(hash, ageMax); ok {
				return client, true
			}
		}
	}
	return Client{}, false
}

func newTokenFile(path string, parse func(string) ([]entry, error), failed func(error)) *tokenFile {
	return &tokenFile{path: path, parse: parse, failed: failed, follower: file.Follow(path), checked: time.Now()}
}

// find returns the client whose token has hash. It first checks the file, unless it has done so
// within ageMax.
func (f *tokenFile) find(hash [sha256.Size]byte, ageMax time.Duration) (Client, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) >= ageMax {
		f.reload()
	}
	found := -1
	for i := range f.entries { // all of them, so that the time does not depend on the token
		found = subtle.ConstantTimeSelect(subtle.ConstantTimeCompare(hash[:], f.entries[i].hash[:]), i, found)
	}
	if found < 0 {
		return Client{}, false
	}
	return f.entries[found].Client, true
}

func (f *tokenFile) reload() {
	f.checked = time.Now()
	wasRead := false
	err := f.follower.Update(func() error {
		wasRead = true
		return f.read()
	})
	if err == nil {
		f.problem = ""
		return
	}
	if !wasRead {
		f.entries = nil
	}
	if err.Error() != f.problem && f.failed != nil {
		f.failed(err)
	}
	f.problem = err.Error()
}

// read sets the entries to the valid ones of the file, also if it returns an error.
func (f *tokenFile) read() error {
	f.entries = nil
	text, err := file.ReadText(f.path, fileBytesMax)
	if err != nil {
		return err
	}
	if f.entries, err = f.parse(string(text)); err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	return nil
}

// parseOperatorToken accepts any token that is not empty, as HashiCorp Serf does for rpc_auth.
func parseOperatorToken(text string) ([]entry, error) {
	token := strings.TrimSpace(text)
	if token == "" {
		return nil, errors.New("the file is empty")
	}
	return []entry{{sha256.Sum256([]byte(token)), Client{Name: "rpc_auth", Role: Operator}}}, nil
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
		return e, fmt.Errorf("wrong number of fields (%d): want role, name and token", len(fields))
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
			return e, errors.New("invalid hash: this is the hash of an empty token")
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
		return fmt.Errorf("token is %d characters long: want %d to %d", len(token), tokenBytesMin, tokenBytesMax)
	}
	for _, c := range []byte(token) {
		if c <= ' ' || c > '~' {
			return errors.New("token contains characters that are not printable ASCII")
		}
	}
	return nil
}

// Equal compares two tokens in constant time.
func Equal(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}
