//go:build invariants

package handler

// invariants enables expensive checks.
const invariants = true
