package sshsig

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// rsaKey signs with a chosen algorithm.
type rsaKey struct {
	ssh.AlgorithmSigner
	algorithm string
}

func (k rsaKey) Sign(r io.Reader, data []byte) (*ssh.Signature, error) {
	return k.SignWithAlgorithm(r, data, k.algorithm)
}

func newRSA(bits int) ssh.AlgorithmSigner {
	return must(ssh.NewSignerFromKey(must(rsa.GenerateKey(rand.Reader, bits)))).(ssh.AlgorithmSigner)
}

func newECDSA() ssh.Signer {
	return must(ssh.NewSignerFromKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))
}

// securityKey makes the signatures of a FIDO key, as described in PROTOCOL.u2f of OpenSSH.
type securityKey struct {
	inner ssh.Signer
	kind  string
	flags byte
}

const application = "ssh:"

func (k securityKey) PublicKey() ssh.PublicKey {
	fields := k.inner.PublicKey().Marshal()[4+len(k.inner.PublicKey().Type()):]
	text := func(s string) []byte { return ssh.Marshal(struct{ S string }{s}) }
	return must(ssh.ParsePublicKey(slices.Concat(text(k.kind), fields, text(application))))
}

func (k securityKey) Sign(r io.Reader, data []byte) (*ssh.Signature, error) {
	app, digest, rest := sha256.Sum256([]byte(application)), sha256.Sum256(data), []byte{k.flags, 0, 0, 0, 7}
	inner, err := k.inner.Sign(r, slices.Concat(app[:], rest, digest[:]))
	return &ssh.Signature{Format: k.kind, Blob: inner.Blob, Rest: rest}, err
}

func verify(armored []byte, namespace, message string) error {
	s, err := Parse(armored)
	if err != nil {
		return err
	}
	return s.Verify(namespace, []byte(message))
}

func TestKindsOfKeys(t *testing.T) {
	long, ed := newRSA(2048), sshsigtest.NewKey()
	for name, tt := range map[string]struct {
		key  ssh.Signer
		want string
	}{
		"ed25519":              {ed, ""},
		"ecdsa":                {newECDSA(), ""},
		"rsa sha512":           {rsaKey{long, ssh.KeyAlgoRSASHA512}, ""},
		"rsa sha256":           {rsaKey{long, ssh.KeyAlgoRSASHA256}, ""},
		"rsa sha1":             {rsaKey{long, ssh.KeyAlgoRSA}, "SHA-1"},
		"short rsa":            {rsaKey{newRSA(1024), ssh.KeyAlgoRSASHA512}, "1024 bits"},
		"sk-ed25519":           {securityKey{ed, ssh.KeyAlgoSKED25519, userPresent}, ""},
		"sk-ecdsa":             {securityKey{newECDSA(), ssh.KeyAlgoSKECDSA256, userPresent | 4}, ""},
		"sk-ed25519 untouched": {securityKey{ed, ssh.KeyAlgoSKED25519, 4}, "not touched"},
		"sk-ecdsa untouched":   {securityKey{newECDSA(), ssh.KeyAlgoSKECDSA256, 0}, "not touched"},
	} {
		signature := sshsigtest.Key{Signer: tt.key}.SignFile("serf:a", []byte("message"))
		err := verify(signature, "serf:a", "message")
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
		if verify(signature, "serf:b", "message") == nil || verify(signature, "serf:a", "massage") == nil {
			t.Errorf("%s: valid for another namespace or message", name)
		}
	}
}

func FuzzSignature(f *testing.F) {
	key := sshsigtest.Key{Signer: must(ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))}
	for _, k := range []ssh.Signer{key, newECDSA(), securityKey{key, ssh.KeyAlgoSKED25519, userPresent}} {
		block, _ := pem.Decode(sshsigtest.Key{Signer: k}.SignFile("serf:a", []byte("signed")))
		f.Add(block.Bytes)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		armored := pem.EncodeToMemory(&pem.Block{Type: "SSH SIGNATURE", Bytes: body})
		s, err := Parse(armored)
		if err == nil && s.Verify("serf:a", []byte("not signed")) == nil && ssh.FingerprintSHA256(s.Key) == key.Fingerprint() {
			t.Errorf("forged %s", armored)
		}
	})
}

func TestEachFieldOfASignatureFileIsChecked(t *testing.T) {
	const invalid = "not an SSH signature"
	key := sshsigtest.Key{Signer: securityKey{sshsigtest.NewKey(), ssh.KeyAlgoSKED25519, userPresent}}
	signed := key.SignFile("serf:a", []byte("message"))
	block, _ := pem.Decode(signed)
	armor := func(body []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: body}) }
	with := func(change func(e *envelope)) []byte {
		var e envelope
		testutil.Require(t, ssh.Unmarshal(block.Bytes, &e))
		change(&e)
		return armor(ssh.Marshal(e))
	}
	withSHA256 := func(message string) []byte {
		digest := sha256.Sum256([]byte(message))
		data := ssh.Marshal(struct{ Namespace, Reserved, Hash, Digest string }{"serf:a", "", "sha256", string(digest[:])})
		signature := must(key.Sign(rand.Reader, append([]byte("SSHSIG"), data...)))
		return with(func(e *envelope) { e.Hash, e.Signature = "sha256", ssh.Marshal(signature) })
	}
	for name, tt := range map[string]struct {
		file []byte
		want string
	}{
		"sha256":    {withSHA256("message"), "<nil>"},
		"empty":     {nil, invalid},
		"type":      {bytes.ReplaceAll(signed, []byte("SSH SIG"), []byte("PGP SIG")), invalid},
		"appendix":  {armor(append(slices.Clone(block.Bytes), 0)), invalid},
		"magic":     {with(func(e *envelope) { e.Magic[0]++ }), invalid},
		"version":   {with(func(e *envelope) { e.Version++ }), invalid},
		"key":       {with(func(e *envelope) { e.Key = nil }), "invalid key"},
		"hash":      {with(func(e *envelope) { e.Hash = "md5" }), "unknown hash function"},
		"signature": {with(func(e *envelope) { e.Signature = nil }), invalid},
		"no flags":  {with(func(e *envelope) { e.Signature = e.Signature[:len(e.Signature)-5] }), "the security key was not touched"},
	} {
		testutil.Want(t, name, fmt.Sprint(verify(tt.file, "serf:a", "message")), tt.want)
	}
}
