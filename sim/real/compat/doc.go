// Package compat compares the working tree with the last release, which it builds from git. Both
// programs go through the same situations, and a script that worked with the release must still
// work. The tests have no expected output: the release provides it. Some need root.
//
// Start with release_test.go, which finds the release and lists its wrong results. To compare two
// other programs, name the commit of the older one and the binary of the newer one:
//
//	go test -tags codec.notfastpath,real ./sim/real/compat -release=COMMIT -ours=/path/to/serf
package compat
