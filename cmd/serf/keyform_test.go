package main

import (
	"encoding/base64"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestKeyInTheWrongFormGetsAHint(t *testing.T) {
	t.Chdir(t.TempDir())
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	raw := strings.Repeat("\x9c\x01k\xf6", 8)
	key := encode(raw)
	const (
		rawHint   = "encode the key with base64: it seems to be 32 raw bytes"
		twiceHint = "decode the key once with base64 -d: it is encoded twice, so it has 45 bytes"
		spaceHint = "remove the space before or after the key"
		sizeHint  = "copy the whole key as serf keygen printed it: this one decodes to 30 bytes"
	)
	twice := encode(key + "\n")
	for _, tt := range []struct{ place, text, hint string }{
		{"-encrypt", raw, rawHint},
		{"-encrypt", twice, twiceHint},
		{"-encrypt", key + " ", spaceHint},
		{"-encrypt", key[:40], sizeHint},
		{"SERF_AGENT_ENCRYPT_KEY", raw, rawHint},
		{"SERF_AGENT_ENCRYPT_KEY", twice, twiceHint},
		{"SERF_AGENT_ENCRYPT_KEY", key + " ", spaceHint},
		{"-encrypt-file", raw, rawHint},
		{"-encrypt-file", twice + "\n", twiceHint},
		{"-config-file", `{"encrypt_key": " ` + key + `"}`, spaceHint},
		{"-keyring-file", raw, rawHint + ", and its file belongs in 'encrypt_key_file'"},
		{"-keyring-file", `["` + twice + `"]`, twiceHint + " (key 1 in the keyring file)"},
		{"-keyring-file", `["` + key + `", "` + key + ` "]`, spaceHint + " (key 2 in the keyring file)"},
	} {
		env, args := make(map[string]string), []string{"-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"}
		switch {
		case strings.HasSuffix(tt.place, "-file"):
			testutil.WriteFile(t, "file", tt.text)
			args = append(args, tt.place+"=file")
		case tt.place == "-encrypt":
			args = append(args, tt.place+"="+tt.text)
		default:
			env[tt.place] = tt.text
		}
		for _, command := range []string{"agent", "agent -validate", "doctor -quick"} {
			p, out := withEnv(env), newTranscript()
			p.stdin, p.stdout, p.stderr, p.shortWaits = strings.NewReader(""), out, out, testTimeout
			status := p.run(t.Context(), append(strings.Fields(command), args...))
			text := strings.Join(strings.Fields(out.String()), " ") // doctor wraps its lines
			hasKey := strings.Contains(text, key[:12]) || strings.Contains(text, twice[:12])
			if status == 0 || strings.Count(text, tt.hint) != 1 || hasKey {
				t.Errorf("serf %s with %q in %s: exit status %d\n%s", command, tt.text, tt.place, status, out)
			}
		}
	}
}
