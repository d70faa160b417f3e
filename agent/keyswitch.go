package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/membership"
)

// This file has the part of a lock-out that each trusted agent runs; lockout.go has the command.
// The operator gives each of these agents the new key, and then tells one of them to switch. An
// agent that expects a key also switches when a member announces itself with that key, so the whole
// cluster follows the first agent within a few round trips. The announcements carry the prunes of
// the excluded members that may expect the key too, so that no agent announces itself to these.
//
// No agent ever accepts both keys. The holder of the old key could then list the new one, or
// install a third one.

// switchFanout is the number of members to which an agent announces itself when it has switched.
// About one of nine million members is not chosen, and gets a packet from lockOut.confirm.
const switchFanout = 16

// announcedPrunesBytesMax is the room for prunes in an announcement, after the longest tags. It is
// enough for about a dozen members. Any others are pruned a moment later.
const announcedPrunesBytesMax = 512

var (
	errPlaintext = errors.New("this agent accepts or sends unencrypted messages, so no key locks a host out; " +
		"restart it without those settings")
	errNotExpected = errors.New("this agent is not expecting a key; run serf keys -expect on all trusted hosts first; " +
		"if serf keys -list already shows the new key, the switch has happened, " +
		"so just run serf force-leave -prune for each excluded member that is still listed")
)

// ExpectKey gives this agent a new key of 16, 24 or 32 bytes, in base64, for a lock-out: see
// [Agent.SwitchKey]. No other member gets the key, so call it on each trusted member, and carry the
// key there over a channel that the excluded hosts cannot read.
//
// The agent keeps the key only in memory, for an hour, and does not use it before the switch. A
// later call replaces it. ExpectKey rejects a key that the agent has had.
func (a *Agent) ExpectKey(ctx context.Context, key string) error {
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return err
	}
	if wire := a.link.Envelope(); wire.AcceptPlaintext || wire.SendPlaintext {
		return errPlaintext
	}
	_, err = a.do(ctx, command{run: func(l *loop, _ time.Time) error {
		if err := a.keys.Expect(raw); err != nil {
			return err
		}
		l.cluster.SetKeyProof(a.keys.OwnProof(a.name))
		a.log.Printf(journal.Info, "agent", "expecting a new encryption key")
		return nil
	}})
	return err
}

// followSwitch switches to the expected key, with which another member has sent the messages.
func (a *Agent) followSwitch(expected *Keyring, messages [][]byte) {
	// This fails only if the agent stops, or no longer expects the key.
	_, _ = a.switchTo(expected, "after another member did", func(l *loop, now time.Time) [][]byte {
		prunes := slices.DeleteFunc(messages, func(m []byte) bool { return !membership.IsPrune(m) })
		for _, m := range prunes {
			_ = l.cluster.HandlePacket(now, a.View().Local.Addr, m) // it is well-formed
			l.drain()
		}
		return prunes
	})
}

// pruneFunc prunes members in the event loop, and returns the messages of these prunes.
type pruneFunc func(l *loop, now time.Time) [][]byte

// switchTo makes the expected key the only one, and announces that to some members. It does not
// wait for the keyring file, because a hung disk must not keep the old key in use.
//
// It calls prune before any packet has the new key, and returns the prunes for announceWith.
func (a *Agent) switchTo(expected *Keyring, why string, prune pruneFunc) (prunes [][]byte, _ error) {
	return ask(a.ctx, a, func(l *loop, now time.Time) ([][]byte, error) {
		if slices.Equal(a.Keyring().Primary(), expected.Primary()) {
			return nil, nil // two operators have run the command, or the agent has followed meanwhile
		}
		if e := a.keys.Expected(); e == nil || !slices.Equal(e.Primary(), expected.Primary()) {
			return nil, errNotExpected
		}
		if err := l.replaceAllKeys(now, expected); err != nil {
			return nil, err
		}
		a.log.Printf(journal.Info, "agent", "switched to a new encryption key %s, and removed all other keys", why)
		prunes := prunesThatFit(prune(l, now))
		view := l.cluster.View()
		l.aliveFilter.begin(now, view)
		a.wg.Go(func() { a.announceToSome(view, prunes) })
		return prunes, nil
	})
}

// prunesThatFit returns the first prunes, up to announcedPrunesBytesMax.
func prunesThatFit(prunes [][]byte) [][]byte {
	size := 0
	for i, m := range prunes {
		size += len(m)
		if size > announcedPrunesBytesMax {
			return prunes[:i]
		}
	}
	return prunes
}

// replaceAllKeys makes ring the keyring, and drops what the old keys have decrypted.
//
// The order is the rule. The queries are dropped first, so that none is passed on under the new
// key. EndEpoch follows drain, which applies the key: a reader that saw the new epoch together with
// the old keyring would accept a message of an excluded host.
func (l *loop) replaceAllKeys(now time.Time, ring *Keyring) error {
	a := l.agent
	old := a.Keyring()
	l.cluster.DropQueries()
	l.token++ // no command waits for it
	if err := l.cluster.SetKeys(now, l.token, ring.Keys()); err != nil {
		return err
	}
	l.drain() // applies the key
	// This fails only if the agent stops.
	_ = l.cluster.WithValues(now, func(k *membership.ValueKeeper) { k.SwitchKeys(now, ring.Keys()) })
	a.keys.EndEpoch(old)
	a.keySwitchedAt.Store(&now)
	return nil
}

// announceToSome sends the alive message of this agent to some members that are alive. A member
// that was just pruned is leaving.
func (a *Agent) announceToSome(view *membership.View, prunes [][]byte) {
	alive := slices.DeleteFunc(slices.Clone(view.Members), func(m *Member) bool { return m.Status != StatusAlive })
	for _, m := range a.somePeers(alive) {
		a.announceWith(m.Addr, prunes)
	}
}

// somePeers returns up to switchFanout random members that are alive or leaving, except this agent.
func (a *Agent) somePeers(members []*Member) []*Member {
	peers := slices.DeleteFunc(slices.Clone(members), func(m *Member) bool {
		return m.Name == a.name || !membership.IsPresent(m)
	})
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:min(len(peers), switchFanout)]
}
