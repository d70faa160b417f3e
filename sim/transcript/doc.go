// Package transcript tests swim nodes with short scripts on virtual time. The scripts in testdata
// contain commands and every effect that they must have. After a change of behaviour, make update
// rewrites the effects. Its API is not stable.
//
// Start with Run.
//
// # Format
//
// A script begins with comment lines that describe it. Each block has commands, a line of four
// dashes, and the expected output:
//
//	drop a->b
//	advance 1s
//	----
//	1.000s a>b ping seq=1
//	1.500s a>c indirect-ping b seq=1
//
// Commands:
//
//	node NAME [option=value ...]        start a node; options: the durations probe, timeout,
//	                                    gossip and pushpull, and the number k of indirect probes
//	join A B                            A joins with a push/pull to B
//	leave A                             A leaves gracefully
//	meta A TEXT                         A changes its metadata
//	crash A                             A stops
//	drop A->B; pass A->B                start or stop dropping packets from A to B
//	cut A->B; mend A->B                 start or stop rejecting streams from A to B
//	tell A suspect|dead NODE INC FROM   A receives a suspect or dead message
//	tell A alive NODE INC               A receives an alive message about a known node
//	advance DURATION                    advance the time
//	members A                           print the members that A knows
//
// Packets take 5 ms, and each direction of a stream 10 ms. Sequence numbers are random; the output
// numbers them in the order of their first appearance. After the effects of a node, the output
// lists the counters that the command has changed.
package transcript
