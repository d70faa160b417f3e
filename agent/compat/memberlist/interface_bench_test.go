package memberlist

import (
	"testing"

	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// No function of this package has a member, so both sizes time the same work. The benchmarks of
// package serf time GetKeys of a running member.
func BenchmarkInterfaceCalls(b *testing.B) {
	keyring, err := NewKeyring(nil, standin.Key)
	testutil.Require(b, err)
	measure := func(call string, f func() error) {
		for _, members := range standin.Sizes {
			standin.Measure(b, call, members, func(*standin.Timer) func() error { return f })
		}
	}
	measure("DefaultLANConfig", standin.Reading(DefaultLANConfig))
	measure("DefaultWANConfig", standin.Reading(DefaultWANConfig))
	measure("DefaultLocalConfig", standin.Reading(DefaultLocalConfig))
	measure("NewKeyring", standin.Reading(func() *Keyring { k, _ := NewKeyring(nil, standin.Key); return k }))
	measure("ValidateKey", func() error { return ValidateKey(standin.Key) })
	measure("GetKeys", standin.Reading(keyring.GetKeys))
}
