// Package platforms runs the programs for other platforms in clusters with agents of this host:
// those for ARM under qemu-user, and serf.exe under Wine. The tests need root.
package platforms
