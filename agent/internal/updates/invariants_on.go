//go:build invariants

package updates

// invariants enables expensive checks.
const invariants = true
