package rpc

import (
	"errors"
	"fmt"
	"strings"
)

// Error texts. Clients compare those that HashiCorp Serf has, too.
const (
	textHandshakeRequired  = "Handshake required"
	textUnsupportedVersion = "Unsupported IPC version"
	textHandshakeAgain     = "Handshake already performed"
	textAuthRequired       = "Authentication required"
	textAuthInvalid        = "Invalid authentication token"
	textForbidden          = "Permission denied: this command requires the role "
	textUnsupportedCommand = "Unsupported command"
	textRegexFailed        = "Failed to compile regex: "
	textFilterCostly       = "Filter too expensive: "
	textFilterInvalid      = "Invalid event filter"
	textStreamExists       = "Stream with given sequence exists"
	textMonitorExists      = "Monitor already exists"
	textUnknownLevel       = "Unknown log level: "
	textUnknownQuery       = "No pending queries matching ID"
	textRespondFailed      = "failed to respond to key query: "
	textTooManyStreams     = "Too many streams on this connection (limit %d)"
	textStreamsFull        = "Too many streams on all connections"
	textTLSRequired        = "This agent speaks TLS only"
	textTooManyClients     = "Too many clients (limit %d)"
	textTooManyQueries     = "Too many queries on this connection (limit %d)"

	// textForbiddenWithBody is followed by a body, unlike textForbidden. The texts differ, so that
	// clients and agents of all versions agree on where the reply ends.
	textForbiddenWithBody = "Permission denied: the command requires the role "
)

// endsRequest reports whether a reply with the error text has no body, whatever the command.
func endsRequest(text string) bool {
	return text == textHandshakeRequired || text == textAuthRequired || text == textUnsupportedCommand ||
		strings.HasPrefix(text, textForbidden)
}

var (
	// ErrClosed is returned by calls of a client whose connection has ended or whose peer uses
	// another protocol.
	ErrClosed = errors.New("client closed")
	// ErrOtherUser means that [Options.CheckOwner] has rejected the server.
	ErrOtherUser = errors.New("the listener belongs to another user")
	// ErrTooLarge means that a request or reply is larger than its limit.
	ErrTooLarge = errors.New("too large")

	// errHangUp ends a connection after the final reply.
	errHangUp = errors.New("hang up")
)

// RemoteError is an error that the agent returned.
type RemoteError struct {
	// Text is the error text of the agent.
	Text string
}

func (e *RemoteError) Error() string { return e.Text }

// IsFinal reports whether a client that reconnects after this error must expect it again. Only the
// limit of connections is not final: it ends when another client disconnects.
func (e *RemoteError) IsFinal() bool {
	tooManyClients, _, _ := strings.Cut(textTooManyClients, " (")
	return !strings.HasPrefix(e.Text, tooManyClients)
}

// DecodeError is an invalid request.
type DecodeError struct {
	// Message is "request header" or the command.
	Message string
	// Field is the invalid field, or empty if the value is not a map.
	Field string
	// Offset is the number of bytes before the error.
	Offset int
	// Err is an error of package msgpack.
	Err error
}

func (e *DecodeError) Error() string {
	if e.Field == "" {
		return fmt.Sprintf("rpc: %s: %v at byte %d", e.Message, e.Err, e.Offset)
	}
	return fmt.Sprintf("rpc: %s: %q: %v at byte %d", e.Message, e.Field, e.Err, e.Offset)
}

func (e *DecodeError) Unwrap() error { return e.Err }
