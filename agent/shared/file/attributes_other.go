//go:build !linux

package file

// inheritAttributes does nothing: only the extended attributes of Linux are copied.
func inheritAttributes(_, _ string) error { return nil }

func aclOf(string) []byte { return nil }

func setACL(string, []byte) error { return nil }
