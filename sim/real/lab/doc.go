// Package lab injects faults into real agents. It runs them in network namespaces, breaks their
// network, processes and disks, and compares the effects with bounds.
//
//	go test -tags real ./sim/real/lab -short                   # the scenarios of CI
//	go test -tags real ./sim/real/lab -v -run 'Scenarios/kill' -parallel 1
//
// The tests need root on Linux, iproute2, nftables and Debian's serf. "make lab" runs all scenarios
// and writes a report with charts.
//
// Each scenario has a process.Network of its own. The lab reads the changes of members from the
// agents' logs. Its RPC connections come from the switch, and are not affected by network faults.
//
// A scenario is a function in a file scenario_*_test.go that is listed in scenarios. It starts
// members, injects faults, and adds checks: a description, the bound and the measured value.
package lab
