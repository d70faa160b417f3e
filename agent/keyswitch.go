package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/keystore"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
)

// This file replaces the key without sending it to any member, which locks out the hosts that the
// operator omits. The operator tells each trusted agent to expect the new key, and then one of them
// to switch. An agent that expects a key also switches when a member announces itself with that key,
// so the whole cluster follows the first agent within a few round trips.
//
// No agent ever accepts both keys. The holder of the old key could then list the new one, or install
// a third one.

const (
	// switchFanout is the number of members to which an agent announces itself when it has switched.
	// About one of nine million members is not chosen, and gets a packet from keySwitch.confirm.
	switchFanout = 16
	// switchAttempts is how often members are asked before and after a switch. With 200 members and
	// 2% packet loss, two attempts would fail in one of twelve switches.
	switchAttempts = 4
	// confirmPause lets members switch and write their keyring files before each attempt.
	confirmPause = 500 * time.Millisecond
	// removalTimeout is longer than the detection of a failure in a large cluster.
	removalTimeout = 2 * time.Minute
	// prunesAtOnce leaves room for the commands of other clients.
	prunesAtOnce = 32
)

// ExpectKey gives this agent the key for the next switch. The agent keeps the key only in memory, for
// an hour. It rejects a key that it has had.
func (c ForClients) ExpectKey(ctx context.Context, key []byte) error {
	a := c.Agent
	_, err := a.do(ctx, command{run: func(l *loop, _ time.Time) error {
		err := a.keys.Expect(key)
		l.cluster.SetKeyProof(a.keys.OwnProof(a.name))
		return err
	}})
	if err == nil {
		a.log.Printf(journal.Info, "agent", "expecting a new encryption key")
	}
	return err
}

// SwitchKey makes the expected key the only key of all members that expect it, and prunes the other
// members. It changes nothing unless these have left or are in without, or force is set. Left of the
// result has the pruned members that had left, and Failed has the others.
func (c ForClients) SwitchKey(ctx context.Context, without []string, force bool) (*KeyResult, error) {
	a := c.Agent
	expected := a.keys.Expected()
	if expected == nil {
		return nil, errNotExpected
	}
	s := keySwitch{agent: a, without: without}
	rings, err := s.collect(ctx, func(eventbus.KeyResponse) bool { return true }, func([]*Member) {})
	if err != nil {
		return nil, err
	}
	s.ready = make(keystore.Rings)
	for name, ring := range rings {
		if ring.Proof == keystore.Proof(expected.Primary(), name) {
			s.ready[name] = ring
		}
	}
	if objections, err := s.judge(rings, force); err != nil {
		return &KeyResult{Messages: objections}, err
	}
	// A client that goes away must not leave the work half done.
	_, err = a.do(a.ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		return l.switchKey(now, tok, expected, "at a client's request")
	}})
	if !slices.Equal(a.Keyring().Primary(), expected.Primary()) {
		return nil, err // otherwise the result reports a file that was not written
	}
	return s.finish()
}

var errNotExpected = errors.New("this agent expects no key; it may have restarted or switched, or an hour has passed")

// keySwitch is one call of SwitchKey.
type keySwitch struct {
	agent   *Agent
	without []string
	ready   keystore.Rings // the members that have proven to expect the key; nil until they were asked
}

// known returns the status of each member that this agent or a ready member knows. Private members
// are in no view, but the lists of keys name them, also that of this agent.
func (s *keySwitch) known() map[string]eventbus.Status {
	status := make(map[string]eventbus.Status)
	note := func(as eventbus.Status, names ...string) {
		for _, name := range names {
			status[name] = as
		}
	}
	note(eventbus.StatusFailed, s.agent.RatedView().Missing...)
	for _, ring := range s.ready {
		note(eventbus.StatusFailed, ring.Failed...)
	}
	for _, ring := range s.ready {
		note(eventbus.StatusLeft, ring.Left...)
	}
	for _, m := range s.agent.View().Known() {
		note(m.Status, m.Name)
	}
	return status
}

// judge returns an error unless the switch would lock out exactly the members that the operator has
// named. rings has all responses. The host that is being locked out can provoke each objection but
// the first, so force overrides those.
func (s *keySwitch) judge(rings keystore.Rings, force bool) (objections map[string]string, _ error) {
	objections = make(map[string]string)
	for _, name := range s.without {
		if _, isReady := s.ready[name]; isReady {
			objections[name] = "has the new key"
		}
	}
	switch {
	case len(objections) > 0:
		return objections, errors.New("no key was changed, because these members would not be locked out; " +
			"start again with a new key")
	case force:
		return nil, nil
	case len(s.ready) < 2:
		return nil, errors.New("no key was changed, because no other member expects the key; " +
			"a host that has missed a lock-out must be reset instead")
	}
	for name, status := range s.known() {
		_, isReady := s.ready[name]
		switch _, responded := rings[name]; {
		case isReady || status == eventbus.StatusLeft || slices.Contains(s.without, name):
		case responded:
			objections[name] = "does not expect the key"
		case status == eventbus.StatusFailed:
			objections[name] = "has failed"
		default:
			objections[name] = "no response"
		}
	}
	if len(objections) > 0 {
		return objections, errors.New("no key was changed, because these members would be locked out too")
	}
	return nil, nil
}

// finish prunes all members that do not respond under the new key. A member that has that key after
// all refutes its removal.
func (s *keySwitch) finish() (*KeyResult, error) {
	a, known := s.agent, s.known()
	var pruning sync.WaitGroup
	defer pruning.Wait()
	tokens := make(chan struct{}, prunesAtOnce)
	prune := func(name string) {
		tokens <- struct{}{}
		pruning.Go(func() {
			_ = a.ForceLeave(a.ctx, name, true) // it logs the error
			<-tokens
		})
	}
	for _, name := range s.without {
		prune(name) // load balancers need not wait for the confirmations
	}
	rings, err := s.confirm()
	if err != nil {
		return nil, err
	}
	result := &KeyResult{Messages: make(map[string]string), NumNodes: len(rings), NumResp: len(rings)}
	for name, ring := range rings {
		switch {
		case slices.Contains(s.without, name):
			result.Messages[name] = "has the new key"
		case len(ring.Keys) != 1:
			result.Messages[name] = "also accepts other keys, whose holders can list the new one"
		case ring.NotStored:
			result.NotStored = append(result.NotStored, name)
		}
	}
	slices.Sort(result.NotStored)
	names := slices.Concat(s.without, slices.Collect(maps.Keys(known)), slices.Collect(maps.Keys(s.known())))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if _, responded := rings[name]; responded || name == a.name {
			continue
		}
		isNamed := slices.Contains(s.without, name)
		if _, isReady := s.ready[name]; isReady {
			result.Messages[name] = "expected the key, but has not confirmed the switch"
		}
		if known[name] == eventbus.StatusLeft && !isNamed {
			result.Left = append(result.Left, name)
		} else {
			result.Failed = append(result.Failed, name)
		}
		if !isNamed {
			prune(name)
		}
	}
	pruning.Wait()
	s.awaitRemoval(result.Failed)
	if result.NumErr = len(result.Messages); result.NumErr > 0 {
		return result, fmt.Errorf("%d members use the new key, but the lock-out is not complete", len(rings))
	}
	return result, nil
}

// awaitRemoval waits while one of the pruned members is leaving or has left. Its failure must be
// detected first, and until its removal a load balancer may keep its server as a reserve.
func (s *keySwitch) awaitRemoval(names []string) {
	ctx, cancel := context.WithTimeout(s.agent.ctx, removalTimeout)
	defer cancel()
	isPending := func(m *Member) bool {
		return (m.Status == eventbus.StatusLeaving || m.Status == eventbus.StatusLeft) && slices.Contains(names, m.Name)
	}
	for view, err := s.agent.View(), error(nil); err == nil && slices.ContainsFunc(view.Members, isPending); {
		view, err = s.agent.Changed(ctx, view)
	}
}

// collect returns the keys of the members that respond. It repeats its query while a member that is
// not in without has no response that isFinal. prepare gets these members before each attempt.
func (s *keySwitch) collect(ctx context.Context, isFinal func(eventbus.KeyResponse) bool,
	prepare func(open []*Member),
) (keystore.Rings, error) {
	all, final := make(keystore.Rings), make(keystore.Rings)
	for attempt := range switchAttempts {
		open := slices.DeleteFunc(s.agent.Members(), func(m *Member) bool {
			_, isDone := final[m.Name]
			return isDone || !membership.IsPresent(m) || slices.Contains(s.without, m.Name)
		})
		if len(open) == 0 {
			break
		}
		prepare(open)
		enough := len(final) + len(open)
		if attempt == 0 && s.ready == nil {
			enough = math.MaxInt // a member in without may have the key
		}
		if err := askForKeys(ctx, s.agent, eventbus.KeyRequest{Key: []byte{}}, final, enough); err != nil {
			return nil, err
		}
		maps.Copy(all, final)
		maps.DeleteFunc(final, func(_ string, ring eventbus.KeyResponse) bool { return !isFinal(ring) })
	}
	return all, nil
}

// confirm returns the keys of the members that respond under the new key. It also waits for those
// that are not ready, because the host that is being locked out may have responded in their names.
func (s *keySwitch) confirm() (keystore.Rings, error) {
	isStored := func(ring eventbus.KeyResponse) bool { return !ring.NotStored }
	return s.collect(s.agent.ctx, isStored, func(open []*Member) {
		for _, m := range open {
			s.agent.announceTo(m.Addr)
		}
		time.Sleep(confirmPause)
	})
}

// followSwitch switches to the expected key, which another member uses. It does not wait for the
// disk.
func (a *Agent) followSwitch(expected *Keyring) {
	// This fails only if the agent stops, or no longer expects the key.
	_, _ = a.do(a.ctx, command{run: func(l *loop, now time.Time) error {
		l.token++ // no command waits for it
		return l.switchKey(now, l.token, expected, "because another member uses it")
	}})
}

func (l *loop) switchKey(now time.Time, tok membership.Token, expected *Keyring, why string) error {
	a, old := l.agent, l.agent.Keyring()
	if a.keys.Expected() != expected {
		return errNotExpected
	}
	l.cluster.DropQueries()
	if err := l.cluster.SetKeys(now, tok, expected.Keys()); err != nil {
		return err
	}
	l.drain() // applies the key
	// This fails only if the agent stops.
	_ = l.cluster.WithValues(now, func(k *membership.ValueKeeper) { k.SwitchKeys(now, expected.Keys()) })
	a.keys.EndEpoch(old)
	a.keySwitchedAt.Store(&now)
	a.log.Printf(journal.Info, "agent", "switched to a new encryption key %s, and removed all others", why)
	peers := slices.DeleteFunc(slices.Clone(l.cluster.View().Members), func(m *membership.Member) bool {
		return m.Name == a.name || !membership.IsPresent(m)
	})
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	a.wg.Go(func() {
		for _, m := range peers[:min(len(peers), switchFanout)] {
			a.announceTo(m.Addr)
		}
	})
	return nil
}
