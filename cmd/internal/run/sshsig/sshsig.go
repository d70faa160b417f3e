// Package sshsig verifies signatures of "ssh-keygen -Y sign", and reads the allowed signers files
// of OpenSSH.
//
// Start with Parse and ReadSigners. The formats are described in PROTOCOL.sshsig of OpenSSH, and
// under ALLOWED SIGNERS in the manual of ssh-keygen.
package sshsig

import (
	"crypto/rsa"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/ssh"
)

const (
	magic   = "SSHSIG"
	version = 1
	// rsaBitsMin is the length of the shortest RSA key that is accepted.
	rsaBitsMin = 2048
	// userPresent is the flag that a security key sets if it was touched.
	userPresent = 1
)

// Signature is a signature that has not been verified yet.
type Signature struct {
	// Key is the key that the signature names.
	Key ssh.PublicKey

	namespace, hash string
	signature       ssh.Signature
}

// envelope is the content of a signature file.
type envelope struct {
	Magic                     [len(magic)]byte
	Version                   uint32
	Key                       []byte
	Namespace, Reserved, Hash string
	Signature                 []byte
}

// Parse parses the content of a signature file.
func Parse(armored []byte) (*Signature, error) {
	block, _ := pem.Decode(armored)
	var e envelope
	if block == nil || block.Type != "SSH SIGNATURE" || ssh.Unmarshal(block.Bytes, &e) != nil ||
		string(e.Magic[:]) != magic || e.Version != version {
		return nil, errors.New("not an SSH signature")
	}
	key, err := ssh.ParsePublicKey(e.Key)
	if err != nil {
		return nil, errors.New("invalid key")
	}
	s := &Signature{Key: key, namespace: e.Namespace, hash: e.Hash}
	if ssh.Unmarshal(e.Signature, &s.signature) != nil {
		return nil, errors.New("not an SSH signature")
	}
	return s, nil
}

// Verify returns an error unless s.Key has signed message in the namespace.
func (s *Signature) Verify(namespace string, message []byte) error {
	if err := CheckKey(s.Key); err != nil {
		return err
	}
	data, err := signedData(namespace, s.hash, message)
	switch {
	case err != nil:
		return err
	case s.namespace != namespace:
		return errors.New("made for a different namespace")
	case s.signature.Format == ssh.KeyAlgoRSA:
		return errors.New("SHA-1 is not accepted")
	case isSecurityKey(s.Key) && (len(s.signature.Rest) == 0 || s.signature.Rest[0]&userPresent == 0):
		return errors.New("the security key was not touched")
	case s.Key.Verify(data, &s.signature) != nil:
		return errors.New("it does not match the request")
	}
	return nil
}

// signedData returns the bytes that a key signs for message.
func signedData(namespace, hash string, message []byte) ([]byte, error) {
	var digest []byte
	switch hash {
	case "sha256":
		digest = new(sha256.Sum256(message))[:]
	case "sha512":
		digest = new(sha512.Sum512(message))[:]
	default:
		return nil, errors.New("unknown hash function")
	}
	fields := struct {
		Namespace, Reserved, Hash string
		Digest                    []byte
	}{namespace, "", hash, digest}
	return append([]byte(magic), ssh.Marshal(fields)...), nil
}

// keyTypes lists the supported types of keys.
var keyTypes = []string{
	ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
	ssh.KeyAlgoSKED25519, ssh.KeyAlgoSKECDSA256, ssh.KeyAlgoRSA,
}

// CheckKey returns an error if signatures of key are never accepted.
func CheckKey(key ssh.PublicKey) error {
	if !slices.Contains(keyTypes, key.Type()) {
		return fmt.Errorf("keys of type %s are not supported", key.Type())
	}
	if key.Type() == ssh.KeyAlgoRSA {
		bits := key.(ssh.CryptoPublicKey).CryptoPublicKey().(*rsa.PublicKey).N.BitLen()
		if bits < rsaBitsMin {
			return fmt.Errorf("the RSA key has %d bits, but needs at least %d", bits, rsaBitsMin)
		}
	}
	return nil
}

func isSecurityKey(key ssh.PublicKey) bool {
	return key.Type() == ssh.KeyAlgoSKED25519 || key.Type() == ssh.KeyAlgoSKECDSA256
}
