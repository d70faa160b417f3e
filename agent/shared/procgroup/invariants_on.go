//go:build invariants

package procgroup

// invariants enables expensive checks.
const invariants = true
