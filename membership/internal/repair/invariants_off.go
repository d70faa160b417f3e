//go:build !invariants

package repair

const invariants = false
