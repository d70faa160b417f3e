package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
)

// A forced leave of the healthy members would let the rotation split the cluster.
func TestDoubtfulAgentDoesNotAdviseAForcedLeave(t *testing.T) {
	for _, quality := range []agent.ViewQuality{agent.ViewIsolated, agent.ViewRejected, agent.ViewJoining} {
		// The view is doubtful from the start, or from one of the steps on.
		for _, after := range []int{-1, 0, 1, 2} {
			addr := serveBackend(t, withView(&hostFailure{after: after}, quality, "db"), rpc.ServerConfig{})
			out, hints, status := runOn(addr, false, "keys", "-rotate="+keyForAll)
			if status != 1 || !strings.Contains(out, "may not know all members: "+quality.String()) ||
				strings.Contains(hints, "force-leave") || !strings.Contains(hints, "hint: add -force only if") {
				t.Errorf("%v, %d: exit status %d, printed %q and %q", quality, after, status, out, hints)
			}
		}
	}
}

// The smaller side of a partition has no doubt.
func TestAdviceOfAForcedLeaveHasItsCondition(t *testing.T) {
	addr := serveBackend(t, withView(&hostFailure{after: -1}, agent.ViewJoined), rpc.ServerConfig{})
	if _, hints, _ := runOn(addr, false, "keys", "-rotate="+keyForAll); !strings.Contains(hints, "only members that are gone for good") {
		t.Errorf("got %q", hints)
	}
}

func TestRotationWarnsIfTheAgentCannotCheck(t *testing.T) {
	addr := serveBackend(t, &keyResults{result: agent.KeyResult{NumNodes: 2}}, rpc.ServerConfig{})
	if _, got, status := runOn(addr, false, "keys", "-rotate="+keyForAll); status != 0 || !strings.HasPrefix(got, doubtWarning+"it runs HashiCorp Serf") {
		t.Errorf("exit status %d, printed %q", status, got)
	}
}

// stepResults is a cluster of three with an old key, in which web3 acks no ping. Operations without
// an entry in results succeed, but the old key remains.
type stepResults struct {
	fakeBackend
	results map[string]agent.KeyResult
}

func (*stepResults) Members() (members []*eventbus.Member) {
	for _, name := range []string{"db", "web1", "web3"} {
		members = append(members, &eventbus.Member{Name: name, Status: eventbus.StatusAlive})
	}
	return members
}

func (b *stepResults) result(step string) (*agent.KeyResult, error) {
	r := b.results[step]
	r.NumNodes = 3
	if r.NumResp == 0 {
		r.NumResp = 3
	}
	if r.Keys == nil {
		r.Keys = map[string]int{keyForAll: 3, "AAAA": 3}
	}
	if r.NumErr > 0 || r.NumResp < 3 {
		return &r, errors.New("not all nodes reported success")
	}
	return &r, nil
}

func (b *stepResults) ListKeys(context.Context) (*agent.KeyResult, error) { return b.result("list") }

func (b *stepResults) InstallKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.result("install")
}

func (b *stepResults) UseKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.result("use")
}

func (b *stepResults) RemoveKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.result("remove")
}

func TestStoppedRotationSaysWhatToDo(t *testing.T) {
	type results = map[string]agent.KeyResult
	const rival = "keep its key if it succeeded"
	objection := agent.KeyResult{NumErr: 1, Messages: map[string]string{"db": "objection"}}
	fullDisk := agent.KeyResult{NumErr: 1, Messages: map[string]string{"db": "disk full"}, NotStored: []string{"db", "web1"}}
	onlyNew := map[string]int{keyForAll: 3}
	for _, tt := range []struct {
		name, force   string
		results       results
		want, wantNot string
	}{
		{"rival has removed the key", "", results{"use": objection}, rival, "writable"},
		{"rival uses an old key", "", results{"remove": objection}, rival, "writable"},
		{"rival has installed a key", "", nil, rival, "; run the command again"},
		{"rival is removing the key", "", results{"list": {Keys: map[string]int{keyForAll: 1}, NotStored: []string{"db"}}}, rival, "not stored"},
		{"invalid key", "", results{"install": objection}, "objection", rival},
		{"full disk at the installation", "", results{"install": fullDisk}, "writable, then run the command again", "configured key"},
		{"full disk at the change", "", results{"use": fullDisk}, "writable, then run the command again", rival},
		{"silent member", "", results{"install": {NumResp: 2}}, "failed:  web3  no response", rival},
		{"silent member, forced", "-force", results{"install": {NumResp: 2}, "list": {Keys: onlyNew}}, "may be locked out: web3\n", "serf members"},
	} {
		addr := serveBackend(t, withView(&stepResults{results: tt.results}, agent.ViewJoined), rpc.ServerConfig{})
		out, hints, status := runOn(addr, false, strings.Fields("keys "+tt.force+" -rotate="+keyForAll)...)
		out += hints
		if status != 1 || !strings.Contains(out, tt.want) || strings.Contains(out, tt.wantNot) {
			t.Errorf("%s: exit status %d, printed\n%s", tt.name, status, out)
		}
	}
}
