// Package interop tests mixed clusters of this project's agents and Debian's serf, as real
// processes on loopback addresses or in network namespaces.
//
// It also compares the commands of both. The output and exit status of each command line in
// cross_cases_test.go must be equal, except for the differences in differences_test.go.
//
// The tests need root, the build tag real and Debian's package serf. Run them with
// "make suite SUITE=interop".
package interop
