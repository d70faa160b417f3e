//go:build !linux

package daemon

// Only systemd checks the configuration before a reload.

func publishText(string) (withdraw func()) { return func() {} }

func publishedText(string) string { return "" }
