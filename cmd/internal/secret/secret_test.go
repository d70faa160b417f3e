package secret

import (
	"strings"
	"testing"
)

// The shortest secret of each form must pass mayHaveSecret.
func TestScanFindsEachFormOfSecret(t *testing.T) {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	secrets := []string{letters[:22] + "==", letters[:43] + "=", "eyJ" + letters[:8] + ".a."}
	for _, prefix := range tokenPrefixes {
		secrets = append(secrets, prefix+letters[:16])
	}
	inputs := map[string]string{"-----BEGIN PRIVATE KEY-----\n" + letters[:8]: letters[:8]}
	for _, s := range secrets {
		inputs[s], inputs["-node="+s] = s, s
	}
	for input, secret := range inputs {
		var f Filter
		f.Scan(input)
		if got := f.Hide("name " + secret); got != "name "+Hidden {
			t.Errorf("after scanning %q: got %q", input, got)
		}
	}
}

func TestUsualArgumentsNeedNoRegexp(t *testing.T) {
	for arg := range strings.FieldsSeq("agent -node=web1 -rpc-addr=127.0.0.1:7373 -config-dir=/etc/serf/conf.d") {
		if mayHaveSecret(arg) {
			t.Errorf("%q may have a secret", arg)
		}
	}
}
