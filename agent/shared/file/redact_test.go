package file

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"os"
	"testing"

	"serf/sim/testutil"
)

func TestRedactKeepsPathsAndHidesSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.Require(t, os.Mkdir("Secrets", 0o700))
	testutil.WriteFile(t, "GossipKeyOfProduction2026", "")
	for _, tt := range []struct {
		path            string
		isKey, mayBeAny bool // hidden by Redact, and by RedactToken
	}{
		{path: ""},
		{path: "GossipKeyOfProduction2026"},
		{path: "Secrets/GossipKeyThatIsMissing"},
		{path: "./missing"},
		{path: "~/.ssh/id_ed25519"},
		{path: "/unavailable/directory2/keyring"},
		{path: "token"},
		{path: "secrets.d/rpc.token"},
		{path: "/Bc3EfGh/jKlMnOp", mayBeAny: true},
		{path: "id_ed25519", mayBeAny: true},
		{path: "hunter2", mayBeAny: true},
		{path: "operator ci 0123456789abcdefg", mayBeAny: true},
		{path: "production-2026", mayBeAny: true},
		{path: "GossipKey2026", mayBeAny: true},
		{path: "${SECRET_FILE}", mayBeAny: true},
		{"Tr0ub4dor&3xyz", true, true},
		{"hunter2hunter2", true, true},
		{"AAAAAAAAAAAAAAAAAAAAAA==", true, true},
		{"/Bc3EfGh/jKlMnOpQrStUv==", true, true},
		{`"MDEyMzQ1Njc4OWFiY2RlZg=="` + "\r\n", true, true},
		{`["MDEyMzQ1Njc4OWFiY2RlZg=="]`, true, true},
		{`{"rpc_auth": "x"}`, true, true},
		{`-----BEGIN EC PRIVATE KEY-----\nMHcC`, true, true},
		{"read a b\nread c d\n", true, true},
		{Redacted, false, true},
	} {
		testutil.Want(t, "Redact of "+tt.path, Redact(tt.path) != tt.path, tt.isKey)
		testutil.Want(t, "RedactToken of "+tt.path, RedactToken(tt.path) == Redacted, tt.mayBeAny)
	}
}

func TestRedactHidesRandomKeys(t *testing.T) {
	t.Chdir(t.TempDir())
	// The seed is fixed, because Redact misses one key of 24 bytes in 18 million.
	random := rand.NewChaCha8([32]byte{})
	for i := range 3000 {
		key := make([]byte, 16+8*(i%3))
		_, _ = random.Read(key)
		for _, text := range []string{base64.StdEncoding.EncodeToString(key), hex.EncodeToString(key)} {
			if Redact(text) != Redacted {
				t.Errorf("%s is not hidden", text)
			}
		}
	}
}
