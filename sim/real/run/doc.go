// Package run tests "serf run" with real agents, OpenSSH and HashiCorp Serf. Each start of a script
// adds a line to a file, so that the tests can count them. Faults that take 30 s or more are tested
// on virtual time in package cmd/internal/run.
package run
