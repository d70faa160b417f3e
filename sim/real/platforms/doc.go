// Package platforms runs the programs for other platforms in clusters with agents of this host:
// those for ARM and MIPS under qemu-user, and serf.exe under Wine. The tests need root. The cluster
// of four processors also needs the build tag long: run "make suite SUITE=processors".
package platforms
