package diag

import (
	"errors"
	"io"

	"serf/membership"
	"serf/swim"
	"serf/transport/envelope"
	"serf/transport/sockerr"
)

// IsRejection reports whether a join failed with err although a peer has accepted the connection.
func IsRejection(err error) bool {
	return IsWrongKey(err) || errors.Is(err, swim.ErrRemote) || IsOtherProtocol(err)
}

// IsWrongKey reports whether gossip was rejected because of its encryption.
func IsWrongKey(err error) bool {
	isPlainGossip := errors.Is(err, envelope.ErrNotEncrypted) && !errors.Is(err, envelope.ErrType)
	return errors.Is(err, envelope.ErrNoKey) || errors.Is(err, envelope.ErrEncrypted) || isPlainGossip
}

// IsOtherProtocol reports whether err is typical of a peer with another protocol, which closes the
// connection or sends unknown data.
func IsOtherProtocol(err error) bool {
	return errors.Is(err, io.EOF) || sockerr.Reset(err) ||
		errors.Is(err, envelope.ErrType) || errors.Is(err, membership.ErrMessageType)
}

// LabelRejected is the error that a peer gets for a request with a wrong label. It does not
// contain the right one.
const LabelRejected = "wrong or missing cluster label"
