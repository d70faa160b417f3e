package joiner

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/netaddr"
	"serf/agent/journal"
	"serf/agent/shared/addrlist"
	"serf/eventbus"
	"serf/membership"
)

const (
	// seedsInterval is the time between lookups of a seed whose answer has probably not changed.
	seedsInterval = 5 * time.Minute
	// seedsIntervalShort is the interval while it may change: see Seeds.isDue.
	seedsIntervalShort = 30 * time.Second
	// seedsBackoffMin is the first interval after the join, and of a member that is alone. It
	// doubles up to seedsIntervalShort: when many members start together, the first lookup may find
	// only some of them.
	seedsBackoffMin = time.Second
	// seedsUnsettled is how long answers are expected to change after the join or a departure.
	seedsUnsettled = 5 * time.Minute
	// answerAgeMax is the time after its arrival at which an answer is withdrawn from the state
	// machine. The next one usually replaces it earlier.
	answerAgeMax = 2 * seedsIntervalShort
)

// Seeds passes the addresses of the seeds to the state machine, which merges with any peer at
// an address from a lookup. Hosts get addresses of former members within minutes. Such an address
// is therefore passed only if no member was alive at it then, and only until the next lookup ends,
// with whatever result, or for answerAgeMax.
//
// Only the goroutine of Run uses the fields that change, here and in each seed. A lookup passes its
// results through answers.
type Seeds struct {
	joiner  *Joiner
	replace func(fixed, found []membership.JoinTarget)
	fixed   []membership.JoinTarget // configured as IP addresses
	named   []*seed
	sent    []membership.JoinTarget // last addresses passed to the state machine
	answers chan seedAnswer

	alive    []*membership.Member // at the last round
	joinedAt time.Time            // when Run has started
	// departedAt is the time of the last round that lacked a member of the round before, or zero.
	departedAt time.Time
	// backoff is the last interval between rounds. It starts again when the agent is left alone.
	backoff time.Duration
}

// seed is a host name or a list.
type seed struct {
	list *joinList // nil for a host name
	host joinAddr

	startedAt time.Time // of the last lookup
	// running is set from startRound until the answer with done. It prevents a second lookup.
	running bool
	failed  bool                    // the latest answer reports that the seed could not be read
	missing []membership.JoinTarget // addresses in the answer without an alive member
	expires time.Time               // of missing
}

// seedAnswer is what a lookup has found so far.
type seedAnswer struct {
	seed    *seed
	missing []membership.JoinTarget
	at      time.Time
	done    bool
	failed  bool
}

// NewSeeds returns the seeds at addrs. Run calls replace whenever their addresses change, with
// those that are configured as IP addresses and those from lookups.
func (j *Joiner) NewSeeds(addrs []string, replace func(fixed, found []membership.JoinTarget)) *Seeds {
	s := &Seeds{joiner: j, replace: replace, answers: make(chan seedAnswer)}
	for _, text := range addrs {
		if err := Validate(text); err != nil {
			j.log.Printf(journal.Warn, "agent", "ignored seed: %v", err)
		} else if list := j.lists[text]; list != nil {
			s.named = append(s.named, &seed{list: list})
		} else if host, _ := parseJoinAddr(text, j.bound.Port()); host.literal() == nil {
			s.named = append(s.named, &seed{host: host})
		} else {
			s.fixed = append(s.fixed, host.literal()...)
		}
	}
	return s
}

// Run returns when ctx ends, or early if all seeds are IP addresses. Each lookup has its own
// goroutine, so that a slow one delays neither the others nor the withdrawal of old answers.
func (s *Seeds) Run(ctx context.Context) {
	s.joinedAt = time.Now()
	var lookUps sync.WaitGroup
	defer lookUps.Wait()
	round := time.NewTimer(0)
	defer round.Stop()
	for {
		expiry := s.send()
		if len(s.named) == 0 {
			return
		}
		select {
		case <-round.C:
			round.Reset(s.startRound(ctx, &lookUps))
		case a := <-s.answers:
			a.seed.missing, a.seed.expires = a.missing, a.at.Add(answerAgeMax)
			a.seed.running, a.seed.failed = !a.done, a.failed
		case <-expiry:
		case <-ctx.Done():
			return
		}
	}
}

// startRound starts the lookups that are due, and returns the time until the next round.
func (s *Seeds) startRound(ctx context.Context, lookUps *sync.WaitGroup) time.Duration {
	now, alive := time.Now(), s.joiner.aliveMembers()
	present, alone := addrsOf(alive), len(alive) <= 1
	if slices.ContainsFunc(s.alive, func(m *membership.Member) bool { return !present[netaddr.Unmap(m.Addr)] }) {
		s.departedAt = now
	}
	if alone && len(s.alive) > 1 {
		s.backoff = 0
	}
	s.alive = alive
	for _, seed := range s.named {
		if !seed.running && (alone || s.isDue(seed, now)) {
			seed.running, seed.startedAt = true, now
			lookUps.Go(func() { s.lookUp(ctx, seed) })
		}
	}
	s.backoff = min(max(2*s.backoff, seedsBackoffMin), seedsIntervalShort)
	return s.backoff
}

// isDue reports whether a member that is not alone looks up seed in this round. Programs often ask
// an interface with a quota. Departures and dead addresses, which large clusters always have,
// therefore do not make them run more often.
func (s *Seeds) isDue(seed *seed, now time.Time) bool {
	switch {
	case now.Sub(s.joinedAt) < seedsUnsettled, now.Sub(seed.startedAt) >= seedsInterval:
		return true
	case seed.list != nil && seed.list.isProgram():
		return false
	}
	return seed.failed || len(seed.missing) > 0 || now.Sub(s.departedAt) < seedsUnsettled
}

// lookUp reports the answer for seed to Run, and again whenever host names in it were resolved.
func (s *Seeds) lookUp(ctx context.Context, seed *seed) {
	report := func(a seedAnswer) {
		select {
		case s.answers <- a:
		case <-ctx.Done():
		}
	}
	answer := s.read(ctx, seed)
	if answer.err != nil {
		s.joiner.log.PrintfLimitedFor(answer.err.Error(), "seeds", journal.Debug, "agent", "%v", answer.err)
	}
	present, isSelf := addrsOf(s.joiner.aliveMembers()), s.joiner.selfAddrs()
	isKnown := func(t membership.JoinTarget) bool { return present[t.Addr] || isSelf(t.Addr) }
	// Members are removed before the sample is drawn, since a long list consists mostly of them.
	entries := slices.DeleteFunc(slices.Clone(answer.entries), func(e addrlist.Entry) bool {
		host, err := parseJoinAddr(e.Addr, DefaultPort)
		return err == nil && slices.ContainsFunc(host.literal(), isKnown)
	})
	result, limit := seedAnswer{seed: seed, at: answer.at, failed: answer.err != nil}, hostAddrsMax
	if seed.list != nil {
		limit = listDialsMax
	}
	names, cancel := context.WithDeadline(ctx, answer.at.Add(answerAgeMax))
	defer cancel()
	for batch := range resolve(names, s.joiner.resolver, sample(entries), DefaultPort) {
		for _, r := range batch {
			if seed.list != nil && ctx.Err() == nil {
				seed.list.logEntryError(s.joiner.log, r.err)
			}
			// Concat makes a new list, because Run keeps the one that was reported before.
			result.missing = slices.Concat(result.missing, slices.DeleteFunc(r.targets, isKnown))
		}
		result.missing = result.missing[:min(len(result.missing), limit)]
		report(result)
	}
	result.done = true
	report(result)
}

// read returns the current addresses of seed.
func (s *Seeds) read(ctx context.Context, seed *seed) listAnswer {
	if seed.list != nil {
		return seed.list.lookUp(ctx, s.joiner.resolver)
	}
	r := seed.host.lookUp(ctx, s.joiner.resolver)
	answer := listAnswer{at: time.Now(), err: r.err}
	for _, t := range r.targets {
		text := t.Addr.String()
		if t.Name != "" {
			text = t.Name + "/" + text
		}
		answer.entries = append(answer.entries, addrlist.Entry{Addr: text})
	}
	return answer
}

// send passes the current addresses to the state machine if they have changed. The result receives
// when the first of them expires.
func (s *Seeds) send() (expiry <-chan time.Time) {
	targets, first := slices.Clone(s.fixed), 2*answerAgeMax
	for _, seed := range s.named {
		if left := time.Until(seed.expires); left > 0 && len(seed.missing) > 0 {
			targets = append(targets, seed.missing...)
			first = min(first, left)
			expiry = time.After(first)
		}
	}
	if slices.Equal(targets, s.sent) {
		return expiry
	}
	s.replace(s.fixed, targets[len(s.fixed):])
	s.sent = targets
	return expiry
}

// aliveMembers returns the members that are alive, including the local one.
func (j *Joiner) aliveMembers() []*membership.Member {
	return slices.DeleteFunc(slices.Clone(j.views.Latest().Members), func(m *membership.Member) bool { return m.Status != eventbus.StatusAlive })
}

func addrsOf(members []*membership.Member) map[netip.AddrPort]bool {
	addrs := make(map[netip.AddrPort]bool, len(members))
	for _, m := range members {
		addrs[netaddr.Unmap(m.Addr)] = true
	}
	return addrs
}
