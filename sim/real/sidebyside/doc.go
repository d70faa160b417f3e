// Package sidebyside runs a cluster of HashiCorp Serf's agents and then one of this project's. It
// measures both in the same way, and prints the results and their ratios.
//
//	go test -tags real -v -timeout 0 ./sim/real/sidebyside -agents 60 -for 30s
//
// One agent of each also joins 5,000 mock members, and as root, one restarts behind a slow link.
// -run SideBySide/large and -run SideBySide/slow-link select these.
//
// Traffic is counted for the whole host, so that nothing else should run. With -short, a few
// measurements of five agents only show that the comparison works.
package sidebyside
