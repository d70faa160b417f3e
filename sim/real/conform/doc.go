// Package conform tests any serf binary against the protocol specification, from outside. It starts
// the binary on loopback addresses and acts as its peers, RPC clients, command line and event
// handlers.
//
// The tests need the build tag real:
//
//	cd sim/real/conform
//	go test -tags real                          # builds and tests this project's agent
//	go test -tags real -agent=/path/to/serf     # tests another binary
//	go test -tags real -agent=/usr/bin/serf -known=debian
//	go test -tags real -run TestGossip/13       # one chapter
//
// Run "make suite SUITE=conform" to test this project's agent and Debian's serf.
//
// # Checks
//
// Each check tests one statement of the specification. Its name contains the section: chapter 5 of
// the gossip protocol has TestGossip/5/compound-of-none-is-a-no-op. checks.txt lists all checks. A
// failing check prints the statement, the expected and actual result, and the output of all
// processes and peers.
//
// # Independence
//
// The only import from this project is sim/real/process. Peers use other codecs and ciphers than
// the agent, so that an error in the agent's codec is found. To prove that a message had no effect,
// a check sends another one and waits for its effect.
//
// # Known differences
//
// The flag -known selects a list of checks that a binary fails, with reasons
// (known_debian_test.go). A listed check that passes is an error too. In this way HashiCorp Serf
// validates the checks. It has races, so with -known an unexpected result is printed, and the check
// runs up to three times.
//
// # Writing a check
//
// Add a line to the table of its subject, and run make update for checks.txt. Checks run in
// parallel, each with its own addresses. Checks that neither change the agent nor send a query can
// use sharedAgent.
package conform
