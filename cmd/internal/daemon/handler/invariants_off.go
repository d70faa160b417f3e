//go:build !invariants

package handler

const invariants = false
