//go:build invariants

package repair

// invariants enables expensive checks.
const invariants = true
