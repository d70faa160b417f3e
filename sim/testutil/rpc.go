package testutil

import (
	"bytes"
	"slices"
)

// WithNoDelay returns a recorded RPC message of a client of HashiCorp Serf as this project's client
// sends it: the body of a query has the additional field NoDelay. Other messages are unchanged.
func WithNoDelay(message []byte) []byte {
	if !bytes.HasPrefix(message, []byte("\x87\xabFilterNodes")) {
		return message
	}
	return slices.Concat([]byte("\x88"), message[1:], []byte("\xa7NoDelay\xc3"))
}
