//go:build !invariants

package updates

const invariants = false
