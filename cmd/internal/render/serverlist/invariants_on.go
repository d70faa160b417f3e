//go:build invariants

package serverlist

const invariants = true
