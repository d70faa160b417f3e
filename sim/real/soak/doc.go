// Package soak runs five real agents on loopback under load and checks that their resource usage
// does not grow, and that each member receives every event exactly once.
//
//	go test -tags real -v -timeout 0 ./sim/real/soak -for 30m
//
// Two agents run all the time. They are measured, and send events and queries. The other three are
// restarted, killed or leave at random, and return. Meanwhile encryption keys are rotated, RPC
// clients connect and disconnect, and a slow event handler runs.
//
// A member must receive an event if it had joined before the event was sent, and runs for at least
// deliveryTimeout afterwards. Receiving an event twice is always an error.
//
// Memory, goroutines, open files and disk usage are sampled. After a warm-up, a line is fitted to
// the samples. The test fails if a line rises by more than its tolerance, an event was lost or
// duplicated, or a step failed. Ctrl-C ends the test early and prints the report. With -short the
// test takes half a minute, which is too short for the lines.
package soak
