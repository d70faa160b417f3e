//go:build real

package lab

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"serf/agent/rpc"
	"serf/sim/experiment"
	"serf/sim/real/process"
)

const (
	faultDuration = 30 * time.Second
	fiveMinutes   = 5 * time.Minute
	tenMinutes    = 10 * time.Minute
	// healWithin is the maximum time until all members agree after a partition.
	healWithin = 30 * time.Second
)

// partition splits a cluster into two sides, and heals it.
func partition(l *lab, left, right int, length time.Duration) {
	members := l.cluster(left + right)
	a, b := members[:left], members[left:]
	mark := l.mark()
	cut(a, b)
	l.wait(length)
	l.eventually("each side reports a failure", time.Minute, func() error {
		failed := failures(l.since(mark))
		for _, side := range [][]string{names(a), names(b)} {
			if !slices.ContainsFunc(failed, func(o observation) bool { return slices.Contains(side, o.observer) }) {
				return fmt.Errorf("none is reported by %v", side)
			}
		}
		return nil
	})
	for _, side := range [][]*member{a, b} {
		l.none(fmt.Sprintf("failures reported within the side of %d", len(side)), failuresAmong(l.since(mark), side))
	}
	heal(members)
	took := l.agree(members, 3*time.Minute)
	l.within("time until all members agree after the partition", healWithin, took)
	event := "after-the-partition"
	members[0].send(event)
	l.exactlyOnce("delivery of an event from one side to all", members, []string{event}, 20*time.Second)
}

// failuresAmong returns the failures of members that other members reported.
func failuresAmong(observations []observation, members []*member) (list []observation) {
	is := make(map[string]bool)
	for _, m := range members {
		is[m.name] = true
	}
	for _, o := range observations {
		if o.status == "failed" && is[o.observer] && is[o.member] {
			list = append(list, o)
		}
	}
	return list
}

// oneWay drops the packets from one member to another. Indirect pings must keep both alive.
func oneWay(l *lab) {
	members := l.cluster(5)
	mark := l.mark()
	members[1].host.DropFrom(members[3].host)
	l.wait(faultDuration)
	l.none("healthy members reported as failed", l.falseFailures(mark))
	heal(members)
	l.within("agreement after the fault", 5*time.Second, l.agree(members, time.Minute))
}

const (
	// lossPercent is the percentage of incoming packets that a host drops.
	lossPercent = 30
	// predictions is the number of simulated clusters that predict the result of a real one. The
	// bound ignores the two worst.
	predictions = 200
)

// predictFalseFailures returns how often healthy members are reported as failed in simulations of a
// cluster with packet loss: the mean and the 99th percentile.
func (l *lab) predictFalseFailures(size int, loss float64, length time.Duration) (mean float64, most int) {
	counts := make([]int, predictions)
	for i := range counts {
		p := experiment.Params{Nodes: size, Seed: uint64(i), For: length, Profile: "lan", Loss: loss, Latency: time.Millisecond}
		n, err := experiment.CountFalseFailures(l.ctx, p)
		l.must(err)
		counts[i] = n
		mean += float64(n) / predictions
	}
	slices.Sort(counts)
	return mean, counts[predictions*99/100-1]
}

// loss makes all hosts drop a part of the gossip packets.
func loss(l *lab, size int, length time.Duration) {
	mean, most := l.predictFalseFailures(size, float64(lossPercent)/100, length)
	members := l.cluster(size)
	mark := l.mark()
	for _, m := range members {
		m.lose(lossPercent)
	}
	var events []string
	for i := range int(length / (2 * time.Second)) {
		event := fmt.Sprintf("e%d", i)
		events = append(events, event)
		members[i%size].send(event)
		l.wait(2 * time.Second)
	}
	failures := l.falseFailures(mark)
	l.check("healthy members reported as failed, compared with 200 simulations", fmt.Sprintf("≤ %d, %.2f on average", most, mean),
		strconv.Itoa(len(failures)), len(failures) <= most)
	heal(members)
	l.within("agreement after the loss", 10*time.Second, l.agree(members, time.Minute))
	l.exactlyOnce("delivery of events sent during the loss", members, events, 40*time.Second)
}

// swizzle disconnects some members one by one and reconnects them in another order.
func swizzle(l *lab) {
	members := l.cluster(10)
	rng := rand.New(rand.NewPCG(1, 10))
	victims := rng.Perm(9)[:5]
	for _, v := range victims {
		m := members[1+v]
		cut([]*member{m}, without(members, m))
		l.wait(2 * time.Second)
	}
	for _, i := range rng.Perm(len(victims)) {
		m := members[1+victims[i]]
		m.host.Heal()
		l.wait(2 * time.Second)
	}
	heal(members)
	l.within("agreement after all members are reconnected", healWithin, l.agree(members, 3*time.Minute))
	members[4].send("after")
	l.exactlyOnce("delivery of an event", members, []string{"after"}, 20*time.Second)
}

// rotateInPartition installs a key on one side of a partition. After the partition has healed, all
// members get the key and the old one is removed.
func rotateInPartition(l *lab) {
	const first, second = "AAECAwQFBgcICQoLDA0ODw==", "EBESExQVFhcYGRobHB0eHw=="
	var members []*member
	for i := range 5 {
		members = append(members, l.member(fmt.Sprintf("m%d", i+1), process.Ours))
	}
	for i, m := range members {
		l.must(m.write("keyring", "[\""+first+"\"]"))
		m.args = []string{"-keyring-file=" + m.file("keyring")}
		if i > 0 {
			m.args = append(m.args, "-retry-join="+members[0].gossipAddr())
		}
		m.start()
	}
	l.agree(members, time.Minute)
	a, b := members[:2], members[2:]
	cut(a, b)
	l.wait(15 * time.Second) // until each side has detected the failure of the other
	keys := func(m *member, f func(c *rpc.Client, ctx context.Context) (rpc.KeyResult, error)) (result rpc.KeyResult, err error) {
		err = m.ask(func(c *rpc.Client, ctx context.Context) (err error) {
			result, err = f(c, ctx)
			return err
		})
		return result, err
	}
	install := func(c *rpc.Client, ctx context.Context) (rpc.KeyResult, error) { return c.InstallKey(ctx, second) }
	got, err := keys(b[0], install)
	l.check("install the new key on the side of three", "3 of 3", fmt.Sprintf("%d of %d, %v", got.NumResp, got.NumNodes, err), err == nil)
	heal(members)
	l.within("agreement after the partition, with the first key as primary", healWithin, l.agree(members, 3*time.Minute))
	got, err = keys(a[0], install)
	l.check("install the new key on all members", "5 of 5", fmt.Sprintf("%d of %d, %v", got.NumResp, got.NumNodes, err), err == nil && got.NumResp == 5)
	_, err = keys(a[1], func(c *rpc.Client, ctx context.Context) (rpc.KeyResult, error) { return c.UseKey(ctx, second) })
	l.check("make the new key the primary one", "no error", fmt.Sprint(err), err == nil)
	_, err = keys(b[1], func(c *rpc.Client, ctx context.Context) (rpc.KeyResult, error) { return c.RemoveKey(ctx, first) })
	l.check("remove the old key", "no error", fmt.Sprint(err), err == nil)
	got, err = keys(a[0], (*rpc.Client).ListKeys)
	l.check("keys of the members", "only the new one, on all", fmt.Sprint(got.Keys, " ", err), err == nil && len(got.Keys) == 1 && got.Keys[second] == 5)
	l.within("agreement with only the new key", 5*time.Second, l.agree(members, time.Minute))
}

// wrongKey starts an agent with another key that keeps trying to join. The members must not be
// affected, and the logs of both sides must show the cause.
func wrongKey(l *lab) {
	const first, second = "AAECAwQFBgcICQoLDA0ODw==", "EBESExQVFhcYGRobHB0eHw=="
	members := l.cluster(3, "-encrypt="+first)
	mark := l.mark()
	other := l.member("other", process.Ours, "-encrypt="+second, "-retry-join="+members[0].gossipAddr(), "-retry-interval=1s")
	other.start()
	l.wait(20 * time.Second)
	l.none("healthy members reported as failed", l.falseFailures(mark))
	const hint = "key mismatch?"
	lines := members[0].logged(hint)
	l.check("hints in the log of a member, in 20 s", "1 to 4", fmt.Sprint(lines), lines >= 1 && lines <= 4)
	lines = other.logged("no installed keys could decrypt the message")
	l.check("lines with the cause in the log of the other agent", "at least 1", fmt.Sprint(lines), lines >= 1)
	statuses, err := members[1].statuses()
	l.must(err)
	l.check("members of the cluster", "3", fmt.Sprint(len(statuses)), len(statuses) == 3)
}
