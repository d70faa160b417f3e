// Package conform tests from outside whether a serf binary behaves like HashiCorp Serf. It starts
// the binary on loopback addresses and acts as its peers, RPC clients, command line and event
// handlers.
//
// The tests need the build tag real:
//
//	cd sim/real/conform
//	go test -tags real                          # builds and tests this project's agent
//	go test -tags real -agent=/path/to/serf -timeout=0
//	go test -tags real -agent=/usr/bin/serf -known=debian
//	go test -tags real -run TestGossip/13       # one subject
//
// Run "make suite SUITE=conform" to test this project's agent and Debian's serf.
//
// # Checks
//
// Each check tests one statement, and checks.txt lists them all. The number in a name such as
// TestGossip/5/compound-of-none-is-a-no-op groups the checks of one subject. With -agent, a check
// prints a line with "passed" or "failed", its name and its statement. A failing check also prints
// the expected and actual result, and the output of all processes and peers.
//
// # Independence
//
// The only import from this project is sim/real/process. Peers use other codecs and ciphers than
// the agent, so that an error in the agent's codec is found. To prove that a message had no effect,
// a check sends another one and waits for its effect.
//
// # Known differences
//
// The flag -known selects a list of checks that a binary fails, with reasons: debian or ours. No
// list applies to the binary of -agent by default. A listed check that passes is an error too. In
// this way HashiCorp Serf validates the checks. It has races, so with -known=debian an unexpected
// result is printed, and the check runs up to three times.
//
// # Writing a check
//
// Add a line to the table of its subject, and run make update for checks.txt. Checks run in
// parallel, each with its own addresses. Checks that neither change the agent nor send a query can
// use sharedAgent.
package conform
