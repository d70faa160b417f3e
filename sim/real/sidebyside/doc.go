// Package sidebyside measures real agents. TestSideBySide runs a cluster of HashiCorp Serf's agents
// and then one of this project's. It measures both in the same way, and prints the results and
// their ratios.
//
//	go test -tags real -v -timeout 0 ./sim/real/sidebyside -run SideBySide -agents 60
//
// One agent of each also joins 5,000 mock members, and as root, one restarts behind a slow link.
// -run SideBySide/large and -run SideBySide/slow-link select these. -run SideBySide/used measures
// the memory after many clients and events, and as root, -run SideBySide/queries the traffic of
// queries among 3 to 30 members. -run SideBySide/9000-bytes measures large events.
//
// TestStart compares the processor time of a start. It takes seconds, and -run Start runs it alone.
//
// TestAlone measures only this project's agents: -run Alone/idle five idle ones,
// -run Alone/fast-timing a cluster with the manual's settings for fast reports, and
// -run Alone/thousand as many as -alone says. Pass -ours=$PWD/bin/serf after "make build", because
// a program that was built with cgo needs more memory.
//
// Traffic is counted for the whole host, so nothing else should run. With -short, a few
// measurements of five agents only show that the tests work.
package sidebyside
