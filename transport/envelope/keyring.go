package envelope

import "bytes"

// Keyring is an ordered list of keys. The first one is the primary key, which encrypts sent data.
// All keys decrypt. A Keyring is immutable: to change keys, create a new one. A nil or empty
// Keyring disables encryption.
//
// Invariants: keys are distinct, and each has 16, 24 or 32 bytes.
type Keyring struct {
	keys []ringKey
}

// NewKeyring returns a Keyring with copies of primary and keys, in this order and without
// duplicates. It is empty if there are no keys. Errors are ErrNoPrimary and ErrKeySize.
func NewKeyring(keys [][]byte, primary []byte) (*Keyring, error) {
	r := new(Keyring)
	if len(primary) == 0 {
		if len(keys) > 0 {
			return nil, ErrNoPrimary
		}
		return r, nil
	}
	seen := make(map[string]bool)
	for _, key := range append([][]byte{primary}, keys...) {
		if seen[string(key)] {
			continue
		}
		seen[string(key)] = true
		k, err := newRingKey(key)
		if err != nil {
			return nil, err
		}
		r.keys = append(r.keys, k)
	}
	return r, nil
}

// Len returns the number of keys.
func (r *Keyring) Len() int {
	if r == nil {
		return 0
	}
	return len(r.keys)
}

// Keys returns copies of all keys, the primary key first.
func (r *Keyring) Keys() [][]byte {
	keys := make([][]byte, r.Len())
	for i := range keys {
		keys[i] = bytes.Clone(r.keys[i].key)
	}
	return keys
}

// Primary returns a copy of the primary key, or nil if r is empty.
func (r *Keyring) Primary() []byte {
	if r.Len() == 0 {
		return nil
	}
	return bytes.Clone(r.keys[0].key)
}
