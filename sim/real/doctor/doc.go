// Package doctor tests serf doctor with real agents and real faults in network namespaces. It needs
// root, iproute2, nftables and Debian's serf.
//
// Each scenario creates a fault, requires that doctor reports it and nothing else, applies the
// printed remedy, and requires that the findings are gone. A new finding needs a scenario.
//
// testdata/remedies.txt lists each step that doctor can print, and the scenario that follows it.
// testdata/warnings.txt has the steps for mistakes in a configuration, each with its test.
// TestEachStepOfARemedyIsListed compares the lists with the sources, and needs no build tag.
//
// TestRandomFaultsGetNoFalseCause combines faults and packet loss by a seed.
// "make suite SUITE=doctor" runs 200 combinations. To repeat one:
//
//	go test -tags real ./sim/real/doctor -v -runs 200 -run 'RandomFaults/seed-17$'
package doctor
