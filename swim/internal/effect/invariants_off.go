//go:build !invariants

package effect

// Invariants enables expensive checks, and overwrites the bytes of effects when they become
// invalid.
const Invariants = false
