//go:build invariants

package roster

// invariants enables expensive checks.
const invariants = true
