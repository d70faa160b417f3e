// Package interfaces measures the processor time of each RPC command, HTTP route, kind of DNS
// question and command. "make bench-interfaces" prints the results as a table.
//
// One real agent joins 9 or 4,999 mock members. These run in another process, whose time does not
// count. The metric cpu-ns/op is the sum for the client and the agent. It includes what the agent
// does in the background while a call waits for other members.
//
// If HashiCorp Serf is installed, its agent gets the same RPC commands from the same client, and
// its commands are measured with its agent. To measure another build of this project, run:
//
//	go test -tags real -run '^$' -bench 'Interface/serf_rtt' ./sim/real/interfaces -ours=PATH
package interfaces
