package keystore

import (
	"maps"
	"strings"

	"serf/agent/shared/file"
)

// This file tells a new key in the configuration from an outdated one. After a rotation, a key file
// often keeps the old key, which is harmless. After a leak it gets a new key, which the agent must
// not ignore.

// configuredPrefix begins the entry of the usage file that records the configured key of the last
// start. The fingerprint follows, unless there was no such key.
const configuredPrefix = "configured-"

func isConfiguredEntry(name string) bool { return strings.HasPrefix(name, configuredPrefix) }

func configuredEntry(key []byte) string {
	if key == nil {
		return configuredPrefix
	}
	return configuredPrefix + fingerprint(key)
}

// Record is what an agent knows about a key that its keyring lacks.
type Record uint8

// Records.
const (
	Unknown Record = iota // the agent has not recorded its configured key, or has lost that file
	Former                // it has encrypted with the key, or was last started with it
	New
)

// Recall returns what the agent of a keyring file knows about key.
func Recall(keyringFile string, key []byte) Record {
	counts, _ := readKeyUsage(keyringFile + keyUsageSuffix) // the Store logs the error
	record := Unknown
	for name := range counts {
		if name == fingerprint(key) || name == configuredEntry(key) {
			return Former
		}
		if isConfiguredEntry(name) {
			record = New
		}
	}
	return record
}

// NoteConfigured records for Recall that the agent starts with key, which is nil if it has only a
// keyring file. Call it before Open.
func NoteConfigured(keyringFile string, key []byte) error {
	path, entry := keyringFile+keyUsageSuffix, configuredEntry(key)
	counts, err := readKeyUsage(path)
	if _, isNoted := counts[entry]; err != nil || isNoted {
		return err
	}
	maps.DeleteFunc(counts, func(name string, _ uint64) bool { return isConfiguredEntry(name) })
	counts[entry] = 0
	return file.Replace(path, (&keyUsage{counts: counts}).encode())
}
