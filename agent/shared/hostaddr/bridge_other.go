//go:build !linux

package hostaddr

// guestOnlyBridges finds no bridge on this system, where only the name can reveal one.
func guestOnlyBridges() map[int]bool { return nil }
