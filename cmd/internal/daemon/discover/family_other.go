//go:build !unix

package discover

// alreadyJoined returns true, because the error for a socket that has joined already is unknown
// here.
func alreadyJoined(error) bool { return true }
