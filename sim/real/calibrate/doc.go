// Package calibrate compares the simulator with reality. It runs real agents on loopback addresses
// and the same number of simulated members, and prints how fast events spread and crashes are
// detected in both. A second test compares their traffic, and fails if it differs by more than
// 20 %. It needs root, for network namespaces.
//
//	go test -tags real -v -timeout 0 ./sim/real/calibrate -agents 30
//
// With -short, a few measurements of five agents only show that the comparison works.
package calibrate
