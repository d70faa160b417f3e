//go:build real

package lab

import "slices"

// scenario injects a fault and checks its effects.
type scenario struct {
	name  string
	about string
	long  bool // left out by -short, and so by CI
	run   func(l *lab)
}

// scenarios lists all scenarios in the order in which they run.
var scenarios = slices.Concat([]scenario{
	{"kill", "one of five members is killed", false, func(l *lab) { killRounds(l, 5, 1, crashDetection+busyAllowance) }},
	{"kill-5", "one of five members is killed, ten times", true, func(l *lab) { killRounds(l, 5, 10, crashDetection) }},
	{"kill-30", "one of thirty members is killed, ten times", true, func(l *lab) { killRounds(l, 30, 10, crashDetection30) }},
	{"stop-3", "the process of one of five members is stopped for 3 s", true, func(l *lab) { stopped(l, 3) }},
	{"stop-6", "the process of one of five members is stopped for 6 s", true, func(l *lab) { stopped(l, 6) }},
	{"stop-12", "the process of one of five members is stopped for 12 s", false, func(l *lab) { stopped(l, 12) }},
	{"stop-60", "the process of one of five members is stopped for 60 s", true, func(l *lab) { stopped(l, 60) }},
	{"suspended", "one of seven members is suspended for 45 s, while others leave, fail and are pruned", false, suspended},
	{"starved", "one of five members runs for only 50 ms per second, for 20 s", true, starved},
	{"silent-host", "one of five hosts is paused for 3 s, five times", true, silentHost},
	{"stalled-process", "one of five agents is stopped for 3 s, five times", true, stalledProcess},
	{"rejected", "a firewall refuses connections to one of five members for 3 s, five times", true, rejected},
	{"quick-restart", "one of five agents is killed and started again after 1.5 s, five times", true, quickRestart},
	{"translated", "one of five agents runs in a container behind address translation, and is killed", true, translated},
	{"partition-2-3", "five members are partitioned 2|3 for 30 s", false, func(l *lab) { partition(l, 2, 3, faultDuration) }},
	{"partition-2-3-long", "five members are partitioned 2|3 for 10 min", true, func(l *lab) { partition(l, 2, 3, tenMinutes) }},
	{"partition-10-20", "thirty members are partitioned 10|20 for 30 s", true, func(l *lab) { partition(l, 10, 20, faultDuration) }},
	{"partition-10-20-long", "thirty members are partitioned 10|20 for 10 min", true, func(l *lab) { partition(l, 10, 20, tenMinutes) }},
	{"one-way", "one of five members receives nothing from another one for 30 s", true, oneWay},
	{"loss", "all hosts lose 30 % of incoming packets for 30 s", true, func(l *lab) { loss(l, 10, faultDuration) }},
	{"loss-long", "all hosts lose 30 % of incoming packets for 5 min", true, func(l *lab) { loss(l, 10, fiveMinutes) }},
	{"restart-30", "thirty members are killed and started again within a second", true, massRestart},
	{"swizzle", "five of ten members are disconnected one by one, and reconnected in another order", true, swizzle},
	{"disk-full", "the disk of the snapshots is full for 10 s", false, diskFull},
	{"descriptors", "streams use up all descriptors of a member for 10 s", false, descriptors},
	{"wrong-key", "an agent with another key repeatedly tries to join", false, wrongKey},
	{"rotate-in-partition", "the encryption key is changed while two of five members are separated", true, rotateInPartition},
	{"new-address", "a failed member returns with another address", false, newAddress},
	{"new-address-at-once", "a killed member returns with another address before its failure is detected", false, quickNewAddress},
	{"new-lease", "the address of a host changes while its agent runs", false, newLease},
	{"renumbered", "the addresses of all five hosts change, 2 s apart", false, renumbered},
	{"upgrade", "five agents of Debian's serf are replaced by ours one by one, and back, while events are sent", true, upgrade},
	{"upgrade-crash", "three agents of Debian's serf with chosen addresses crash and are replaced by ours, and back", true, upgradeCrash},
}, comparedScenarios)
