//go:build !linux

package file

// inheritAttributes does nothing: only the extended attributes of Linux are copied.
func inheritAttributes(_, _ string) error { return nil }
