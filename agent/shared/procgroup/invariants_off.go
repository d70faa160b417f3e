//go:build !invariants

package procgroup

const invariants = false
