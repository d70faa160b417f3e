package access

import (
	"net/netip"

	"serf/agent/internal/keystore"
	"serf/agent/internal/snapfile"
)

// PreviousAddr returns the address that the writer of a snapshot announced last. It is invalid if the file
// does not have one.
func PreviousAddr(snapshot string, rejoin bool) netip.Addr {
	return snapfile.PreviousAddr(snapshot, rejoin)
}

// IsNewKey reports whether the agent of a keyring file has neither used key nor been started with
// it. isKnown is false if the agent has no record of its configured key.
func IsNewKey(keyringFile string, key []byte) (isNew, isKnown bool) {
	record := keystore.Recall(keyringFile, key)
	return record == keystore.New, record != keystore.Unknown
}

// NoteKey records for [IsNewKey] that the agent starts with key, which is nil if it has only a
// keyring file.
func NoteKey(keyringFile string, key []byte) error { return keystore.NoteConfigured(keyringFile, key) }
