package rpc

import (
	"fmt"
	"testing"

	"serf/sim/testutil"
)

func TestOnlyTheLimitOfClientsIsNotFinal(t *testing.T) {
	for text, want := range map[string]bool{
		fmt.Sprintf(textTooManyClients, 512): false,
		fmt.Sprintf(textTooManyStreams, 64):  true,
		textAuthInvalid:                      true,
		textUnsupportedCommand:               true,
	} {
		testutil.Want(t, text, (&RemoteError{Text: text}).IsFinal(), want)
	}
}
