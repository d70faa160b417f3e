//go:build !invariants

package membership

// invariants enables expensive checks.
const invariants = false
