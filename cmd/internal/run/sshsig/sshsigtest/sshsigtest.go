// Package sshsigtest signs like "ssh-keygen -Y sign", for tests that cannot start programs.
package sshsigtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha512"
	"encoding/pem"
	"strings"

	"golang.org/x/crypto/ssh"
)

// Key is a key that signs in software. Its methods panic on errors.
type Key struct{ ssh.Signer }

// NewKey returns a new Ed25519 key.
func NewKey() Key {
	_, private, _ := ed25519.GenerateKey(nil) // never fails
	return Key{must(ssh.NewSignerFromKey(private))}
}

// Line returns the content of the key's .pub file, without a comment or newline.
func (k Key) Line() string { return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(k.PublicKey()))) }

// Fingerprint returns the SHA256 fingerprint.
func (k Key) Fingerprint() string { return ssh.FingerprintSHA256(k.PublicKey()) }

// SignFile returns the content of a signature file.
func (k Key) SignFile(namespace string, message []byte) []byte {
	digest := sha512.Sum512(message)
	signed := ssh.Marshal(struct{ Namespace, Reserved, Hash, Digest string }{namespace, "", "sha512", string(digest[:])})
	signature := must(k.Sign(rand.Reader, append([]byte("SSHSIG"), signed...)))
	body := ssh.Marshal(struct {
		Version                   uint32
		Key                       []byte
		Namespace, Reserved, Hash string
		Signature                 []byte
	}{1, k.PublicKey().Marshal(), namespace, "", "sha512", ssh.Marshal(signature)})
	return pem.EncodeToMemory(&pem.Block{Type: "SSH SIGNATURE", Bytes: append([]byte("SSHSIG"), body...)})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
