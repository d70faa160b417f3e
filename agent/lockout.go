package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"time"

	"serf/agent/internal/keyop"
	"serf/agent/internal/keystore"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// This file has the command of a lock-out, which runs on one agent: check, switch, confirm and
// prune. keyswitch.go has what each agent does.

const (
	// lockOutAttempts is how often members are asked before and after a switch. With 200 members
	// and 2% packet loss, two attempts would fail in one of twelve switches.
	lockOutAttempts = 4
	// namedTimeout is the timeout of a query for named members, which needs no time to be gossiped.
	namedTimeout = 2 * time.Second
	// confirmDelay lets members switch and write their keyring files before each attempt.
	confirmDelay = 500 * time.Millisecond
	// removalInterval is the time between the steps that remove the excluded members.
	removalInterval = 500 * time.Millisecond
	// removalTimeout is longer than the detection of a failure in a large cluster.
	removalTimeout = 2 * time.Minute
	// expulsionsMax is how often a member is expelled. The gossip of a change of its tags can bring
	// it back once, but only a member with the new key returns each time.
	expulsionsMax = 4
	// leftPrunedMax is how many members that have left a lock-out removes. The prunes of thousands
	// would delay events for many seconds, so more than these stay listed until they expire.
	leftPrunedMax = 32
)

// The errors say what to do, because they reach operators through ssh and scripts.
var (
	errNamedHasKey = errors.New("no key was changed, because these members would not be locked out; " +
		"generate another key, and run serf keys -expect only on the trusted hosts")
	errOnlyMember = errors.New("no key was changed, because no other member expects the key; " +
		"run serf keys -expect on the other trusted hosts, or add -force if there are none; " +
		"if this host has missed a lock-out, reset its agent instead")
	errUnknownName = errors.New("no key was changed, because -without names an unknown member; " +
		"compare it with serf members, or omit it if that member was already removed")
	errOthersOmitted = errors.New("no key was changed, because that would lock out these members, " +
		"which -without does not name; " +
		"run serf keys -expect on their hosts, or add -without=NAME for each; then run this command again")
	errIncomplete = errors.New("the key was switched, but the lock-out is not complete; " +
		"if one of these hosts is trusted and does not rejoin, reset its agent; " +
		"if another host has or can list the new key, start again with another key")
)

// What a result says about a member.
const (
	textHasKey       = "has the new key"
	textNotExpecting = "does not expect the key"
	textUnknown      = "is not a member"
	textFailed       = "has failed"
	textSilent       = "no response"
	textOtherKeys    = "also accepts other keys, whose holders can list the new one"
	textNotConfirmed = "expected the key, but has not confirmed the switch"
	textNotRemoved   = "is still a member"
)

// SwitchKey locks out the members named in without. It makes the key of [Agent.ExpectKey] the only
// key of all members that expect it, and prunes the other members. Unlike a rotation, it does not
// send the key to any member. Call it on one member.
//
// SwitchKey changes nothing if a named member has the key, if no other member expects it, if a name
// is unknown, or if a member that does not expect the key is neither named nor has left.
// [ForceKeys] overrides all but the first reason. The Messages of the result name the members that
// the error is about. Once the agent has switched, SwitchKey finishes even if ctx ends.
//
// Failed of the result has the removed members, except those that had left and were not named,
// which are in Left. If many members had left, they stay listed, and Unnamed has their number. The
// members in NotStored would have their old keys after a restart.
func (a *Agent) SwitchKey(ctx context.Context, without ...string) (*KeyResult, error) {
	return forClients{a}.SwitchKey(ctx, without, keyop.Of(ctx).Force)
}

// SwitchKey is [Agent.SwitchKey] with the options of a client's request.
func (c forClients) SwitchKey(ctx context.Context, without []string, force bool) (*KeyResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	o := lockOut{agent: c.Agent, key: c.Agent.keys.Expected(), named: make(map[string]bool)}
	if o.key == nil {
		return nil, errNotExpected
	}
	for _, name := range without {
		o.named[name] = true
	}
	if objections, err := o.check(ctx, force); err != nil {
		return &KeyResult{Messages: objections}, err
	}
	// This precedes the prunes, which remove the members and their statuses from the lists.
	known := o.known()
	var err error
	o.prunes, err = o.agent.switchTo(o.key, "at a client's request", o.pruneSilent)
	if err != nil {
		return nil, err
	}
	return o.finish(known)
}

// ExpectKey is [Agent.ExpectKey].
func (c forClients) ExpectKey(ctx context.Context, key string) error {
	return c.Agent.ExpectKey(ctx, key)
}

// lockOut is one call of SwitchKey.
type lockOut struct {
	agent *Agent
	key   *Keyring        // the expected one
	named map[string]bool // the members that the operator excludes
	ready keystore.Rings  // the members that have shown that they have the key; set by check
	// silent has the sorted named members that have not responded to check, and may expect the key.
	silent []string
	prunes [][]byte // of the silent members, for each announcement
}

// check returns an error unless the switch would lock out exactly the named members. The host that
// is being locked out can provoke each objection but the first, so force overrides those.
func (o *lockOut) check(ctx context.Context, force bool) (objections map[string]string, _ error) {
	rings, err := o.askForProofs(ctx)
	if err != nil {
		return nil, err
	}
	o.silent = slices.DeleteFunc(slices.Sorted(maps.Keys(o.named)), func(name string) bool { return hasResponded(rings, name) })
	o.ready = make(keystore.Rings)
	objections = make(map[string]string)
	for name, ring := range rings {
		if !o.showsKey(name, ring) {
			continue
		}
		o.ready[name] = ring
		if o.named[name] {
			objections[name] = textHasKey
		}
	}
	switch {
	case len(objections) > 0:
		return objections, errNamedHasKey
	case force:
		return nil, nil
	}
	// The error names one cause, but the result has all objections.
	known := o.known()
	objections = o.omitted(known, rings)
	hasUnknownName := false
	for name := range o.named {
		if _, isKnown := known[name]; !isKnown {
			objections[name] = textUnknown
			hasUnknownName = true
		}
	}
	switch {
	case len(o.ready) < 2:
		// Suppose that this host was down during a lock-out, and has since rejoined the excluded
		// host. With the new key, it would bring that host's values and events into the cluster.
		return objections, errOnlyMember
	case hasUnknownName:
		// Suppose that the loop has included web3 by mistake, and the operator names wbe3. The
		// command would otherwise succeed, although web3 remains a member.
		return objections, errUnknownName
	case len(objections) > 0:
		return objections, errOthersOmitted
	}
	return nil, nil
}

// askForProofs returns the key lists of the members that respond. It also waits for the named
// members, because one that has the key by mistake would follow the switch.
func (o *lockOut) askForProofs(ctx context.Context) (keystore.Rings, error) {
	rings := make(keystore.Rings)
	for range lockOutAttempts {
		open := o.present(func(name string) bool { return !hasResponded(rings, name) })
		if len(open) == 0 {
			break
		}
		if err := o.ask(ctx, open, rings); err != nil {
			return nil, err
		}
	}
	return rings, nil
}

// showsKey reports whether the response of the named member proves that it has the new key. It
// already uses that key if a second operator's command has overtaken this one.
func (o *lockOut) showsKey(name string, ring eventbus.KeyResponse) bool {
	key := o.key.Primary()
	return ring.Proof == keystore.Proof(key, name) || ring.PrimaryKey == base64.StdEncoding.EncodeToString(key)
}

// omitted returns the known members that would be locked out although they are not named, each with
// the reason. rings has all responses.
func (o *lockOut) omitted(known map[string]eventbus.Status, rings keystore.Rings) map[string]string {
	reasons := make(map[string]string)
	// A response says more than a status, so its cases come first.
	for name, status := range known {
		switch {
		case hasResponded(o.ready, name) || o.named[name]:
			// The switch does with this member what the operator wants.
		case hasResponded(rings, name):
			reasons[name] = textNotExpecting
		case status == eventbus.StatusLeft:
			// As in a rotation, the hosts that autoscaling has removed must not stop the command.
		case status == eventbus.StatusFailed:
			reasons[name] = textFailed
		default:
			reasons[name] = textSilent
		}
	}
	return reasons
}

// known returns the status of each member that this agent or a ready member knows, including those
// that are only remembered or only in a snapshot.
func (o *lockOut) known() map[string]eventbus.Status {
	status := make(map[string]eventbus.Status)
	note := func(as eventbus.Status, names ...string) {
		for _, name := range names {
			status[name] = as
		}
	}
	// Later sources take precedence. A member that is failed in one list and left in another was
	// removed with a forced leave.
	note(eventbus.StatusFailed, o.agent.RatedView().Missing...)
	view := o.agent.View()
	for _, m := range view.Private {
		note(m.Status, m.Name)
	}
	for _, ring := range o.ready {
		note(eventbus.StatusFailed, ring.Failed...)
	}
	for _, ring := range o.ready {
		note(eventbus.StatusLeft, ring.Left...)
	}
	for _, m := range view.Known() {
		note(m.Status, m.Name)
	}
	return status
}

// pruneSilent is the pruneFunc of the switch.
func (o *lockOut) pruneSilent(l *loop, now time.Time) (prunes [][]byte) {
	for _, name := range o.silent {
		if m := l.cluster.Prune(now, name, nil); m != nil {
			prunes = append(prunes, m)
		}
		l.drain()
	}
	return prunes
}

// finish has the members confirm the switch, and removes all others. It takes no context, because a
// client that disconnects must not leave the work half done. known has the statuses before the
// switch.
func (o *lockOut) finish(known map[string]eventbus.Status) (*KeyResult, error) {
	named := slices.Sorted(maps.Keys(o.named))
	if err := o.expel(named); err != nil { // load balancers need not wait for the confirmations
		return nil, err
	}
	rings, err := o.confirm()
	if err != nil {
		return nil, err
	}
	for name, status := range o.known() {
		if _, wasKnown := known[name]; !wasKnown {
			known[name] = status // it has joined with the old key after the check
		}
	}
	result := o.judge(rings)
	// The members that are not named are expelled only after confirm, because one that has missed
	// the check may still show that it has the key.
	var others, left []string
	for _, name := range slices.Sorted(maps.Keys(known)) {
		hasKey := name == o.agent.name || hasResponded(rings, name) || hasResponded(o.ready, name)
		switch {
		case hasKey || o.named[name]:
		case known[name] == eventbus.StatusLeft:
			left = append(left, name)
		default:
			others = append(others, name)
		}
	}
	if len(left) <= leftPrunedMax {
		others = append(others, left...)
	} else {
		result.Unnamed = len(left)
	}
	if err := o.expel(others); err != nil {
		return nil, err
	}
	excluded := slices.Concat(named, others)
	remaining, err := o.awaitRemoval(excluded)
	if err != nil {
		return nil, err
	}
	slices.Sort(excluded)
	// Each excluded member appears in at most one of Messages, Left and Failed.
	for _, name := range excluded {
		switch status, isKnown := known[name]; {
		case !isKnown:
			// Only force lets such a name pass. The result must not suggest that it was a member.
		case result.Messages[name] != "":
			// It is named, but has the key.
		case slices.Contains(remaining, name):
			result.Messages[name] = textNotRemoved
		case status == eventbus.StatusLeft && !o.named[name]:
			result.Left = append(result.Left, name)
		default:
			result.Failed = append(result.Failed, name)
		}
	}
	result.NumErr = len(result.Messages)
	if result.NumErr > 0 {
		return result, errIncomplete
	}
	return result, nil
}

// confirm returns the key lists of the members that respond under the new key. It also waits for
// those that are not ready, because the excluded host may have responded in their names.
func (o *lockOut) confirm() (keystore.Rings, error) {
	rings := make(keystore.Rings)
	isOpen := func(name string) bool {
		ring, responded := rings[name]
		return !o.named[name] && (!responded || ring.NotStored) // it may still be writing its file
	}
	for range lockOutAttempts {
		open := o.present(isOpen)
		if len(open) == 0 {
			break
		}
		for _, m := range open {
			o.agent.announceWith(m.Addr, o.prunes)
		}
		time.Sleep(confirmDelay)
		if err := o.ask(o.agent.ctx, open, rings); err != nil {
			return nil, err
		}
	}
	return rings, nil
}

// judge returns a result with the members that keep the lock-out from being complete. rings has the
// responses under the new key.
func (o *lockOut) judge(rings keystore.Rings) *KeyResult {
	result := &KeyResult{Messages: make(map[string]string), NumNodes: len(rings), NumResp: len(rings)}
	for _, name := range slices.Sorted(maps.Keys(rings)) {
		switch ring := rings[name]; {
		case o.named[name]:
			result.Messages[name] = textHasKey
		case len(ring.Keys) != 1:
			result.Messages[name] = textOtherKeys
		case ring.NotStored:
			result.NotStored = append(result.NotStored, name)
		}
	}
	for name := range o.ready {
		// Such a member is not pruned. It is trusted, and may have lost only its responses.
		if !hasResponded(rings, name) {
			result.Messages[name] = textNotConfirmed
		}
	}
	return result
}

// expel begins the removal of the named members from all lists. It prunes them and reports them as
// dead, also directly to some ready members.
//
// A prune alone would wait for the failure detector, which takes longer the more members fall
// silent. Each member checks the report with a ping, so one that has the key after all refutes both
// messages.
func (o *lockOut) expel(names []string) error {
	if len(names) == 0 {
		return nil
	}
	a := o.agent
	peers := a.somePeers(o.present(func(name string) bool { return hasResponded(o.ready, name) }))
	for _, peer := range peers {
		a.announceWith(peer.Addr, o.prunes) // it must have switched to read the next packets
	}
	reports, err := ask(a.ctx, a, func(l *loop, now time.Time) (reports [][]byte, _ error) {
		for _, name := range names {
			l.cluster.Prune(now, name, peers)
			l.drain()
			if report := l.reportDead(now, name); report != nil {
				reports = append(reports, report)
			}
		}
		l.sendNow(now) // a report that overtook its prune would show the member as failed
		return reports, nil
	})
	for _, name := range names {
		a.rater.NoteGone(name)
	}
	for _, report := range reports {
		for _, peer := range peers {
			_ = a.link.Send(peer.Addr, report) // an error is like a lost packet
		}
	}
	return err
}

// reportDead passes a dead message about a member to the failure detector, and returns that
// message. It returns nil if the member is neither alive nor suspect there.
func (l *loop) reportDead(now time.Time, name string) []byte {
	m, isKnown := l.cluster.Detected(name)
	if !isKnown || m.Status == swim.Dead || m.Status == swim.Left {
		return nil
	}
	dead := swim.DeadMessage{Incarnation: m.Incarnation, Node: []byte(name), From: []byte(l.agent.name)}
	report := swim.AppendDead(nil, &dead)
	_ = l.cluster.HandlePacket(now, l.agent.View().Local.Addr, report) // it is well-formed
	l.drain()
	return report
}

// awaitRemoval waits until this agent no longer lists the expelled members, and returns those that
// it still lists in the end. Until its removal, a load balancer may keep a server as a reserve.
func (o *lockOut) awaitRemoval(names []string) (remaining []string, _ error) {
	deadline := time.Now().Add(removalTimeout)
	expulsions := make(map[string]int)
	for {
		view := o.agent.View()
		var due []string
		isWaiting := false
		remaining = nil
		for _, name := range names {
			m := membership.FindMember(view, name)
			if m == nil {
				continue
			}
			remaining = append(remaining, name)
			switch {
			case m.Status == eventbus.StatusLeaving:
				isWaiting = true // for the failure detector, which pings it once more
			case expulsions[name] < expulsionsMax:
				// If it has left, this prune removes it without the delay for a refutation.
				expulsions[name]++
				due = append(due, name)
				isWaiting = true
			}
		}
		if !isWaiting || time.Now().After(deadline) {
			return remaining, nil
		}
		if err := o.expel(due); err != nil {
			return nil, err
		}
		time.Sleep(removalInterval)
	}
}

// present returns the alive and leaving members that are selected.
func (o *lockOut) present(isSelected func(name string) bool) []*Member {
	return slices.DeleteFunc(o.agent.Members(), func(m *Member) bool {
		return !membership.IsPresent(m) || !isSelected(m.Name)
	})
}

// ask adds the key lists of members to rings, until all in open have responded. The query goes
// directly to these members if they are few. Gossip takes long in a large cluster, and may not
// arrive if most members are locked out.
func (o *lockOut) ask(ctx context.Context, open []*Member, rings keystore.Rings) error {
	awaited := make(map[string]bool)
	for _, m := range open {
		awaited[m.Name] = true
	}
	p := listQuery(eventbus.KeyRequest{Key: []byte{}})
	if names := slices.Sorted(maps.Keys(awaited)); namesThatFit(names) == len(names) {
		p.Nodes = names
		p.Timeout = namedTimeout
	}
	return readKeyLists(ctx, o.agent, p, func(from string, ring eventbus.KeyResponse) (wantsMore bool) {
		rings[from] = ring
		delete(awaited, from)
		return len(awaited) > 0
	})
}

func hasResponded(rings keystore.Rings, name string) bool {
	_, responded := rings[name]
	return responded
}
