package main

import (
	"context"
	"strings"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
)

// keyResults is an agent with only one key, whose key operations all have the same result.
type keyResults struct {
	fakeBackend
	result agent.KeyResult
}

func (*keyResults) Members() []*eventbus.Member { return nil }

func (b *keyResults) ListKeys(context.Context) (*agent.KeyResult, error) {
	r := b.result
	r.NumResp, r.Keys = r.NumNodes, map[string]int{keyForAll: r.NumNodes}
	return &r, nil
}

func (b *keyResults) InstallKey(ctx context.Context, _ string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.ListKeys(ctx)
}

func (b *keyResults) UseKey(ctx context.Context, _ string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.ListKeys(ctx)
}

func (b *keyResults) RemoveKey(ctx context.Context, _ string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return b.ListKeys(ctx)
}

func withoutSpace(text string) string { return strings.Join(strings.Fields(text), "") }

func TestKeyChangesWarnInAPipe(t *testing.T) {
	for _, tt := range []struct {
		result         agent.KeyResult
		warning, field string
	}{
		{agent.KeyResult{NumNodes: 2}, "", `"action"`},
		{agent.KeyResult{NumNodes: 1}, aloneWarning + "\n", `"alone":true`},
		{agent.KeyResult{NumNodes: 2, Failed: []string{"a", "b"}}, failedMembersWarning + "a, b\n", `"failed":["a","b"]`},
		{agent.KeyResult{NumNodes: 2, Left: []string{"a\n"}}, leftMembersWarning + printable("a\n") + "\n", `"left":["`},
		{agent.KeyResult{NumNodes: 2, Unnamed: 3}, "warning: at least 3 more members have failed or left; " +
			"run serf members on other hosts to list them\n", `"unnamed":3`},
	} {
		addr := serveBackend(t, withView(&keyResults{result: tt.result}, agent.ViewJoined), rpc.ServerConfig{})
		for _, action := range []string{"-rotate=", "-use=", "-remove="} {
			if action == "-rotate=" && tt.result.Failed != nil {
				continue // see TestForcedRotationFailsIfItSkipsAFailedMember
			}
			if _, got, status := runOn(addr, false, "keys", "-force", action+keyForAll); status != 0 || got != tt.warning {
				t.Errorf("%s: got exit status %d and %q, want %q", action, status, got, tt.warning)
			}
			out, warnings, _ := runOn(addr, false, "keys", "-force", "-format=json", action+keyForAll)
			if !strings.Contains(withoutSpace(out), tt.field) || warnings != "" {
				t.Errorf("%s: got %q and %q, want %s", action, out, warnings, tt.field)
			}
		}
	}
}

// The member may only be paused, and return with the old key in its keyring.
func TestForcedRotationFailsIfItSkipsAFailedMember(t *testing.T) {
	addr := serveBackend(t, withView(&keyResults{result: agent.KeyResult{NumNodes: 2, Failed: []string{"a", "b"}}}, agent.ViewJoined), rpc.ServerConfig{})
	for format, want := range map[string]string{"text": "still accept an old key: a, b\n", "json": `"failed":["a","b"]`} {
		if out, _, status := runOn(addr, false, "keys", "-force", "-format="+format, "-rotate="+keyForAll); status != 1 || !strings.Contains(out, want) {
			t.Errorf("got exit status %d and %q, want 1 and %q", status, out, want)
		}
	}
}

// Scripts read the last line, also if they have merged the two outputs.
func TestKeyWarningsComeBeforeTheLastLine(t *testing.T) {
	result := agent.KeyResult{NumNodes: 2, Left: []string{"a"}, NotStored: []string{"b"}}
	addr := serveBackend(t, withView(&keyResults{result: result}, agent.ViewJoined), rpc.ServerConfig{})
	for action, last := range map[string]string{"-rotate=": "The members", "-use=": "Successfully", "-remove=": "Successfully"} {
		var out strings.Builder
		p := &program{stdout: &out, stderr: &out, shortWaits: testTimeout, getenv: func(string) string { return "" }}
		p.run(t.Context(), []string{"keys", "-force", "-rpc-addr=" + addr, action + keyForAll})
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if !strings.HasPrefix(lines[len(lines)-1], "==> "+last) || strings.Count(out.String(), "warning: ") != 2 {
			t.Errorf("%s printed\n%s", action, &out)
		}
	}
}

func TestRotationExplainsHowAbsentMembersReturn(t *testing.T) {
	for _, result := range []agent.KeyResult{{NumNodes: 2, Left: []string{"a"}}, {NumNodes: 2, Failed: []string{"a"}}} {
		addr := serveBackend(t, withView(&keyResults{result: result}, agent.ViewJoined), rpc.ServerConfig{})
		if _, got, _ := runOn(addr, true, "keys", "-force", "-rotate="+keyForAll); !strings.HasSuffix(got, replaceKeyFile+"\n") {
			t.Errorf("%+v: got %q", result, got)
		}
	}
}

// cutOff is an agent whose two live members reply, and that lists a third one as failed.
type cutOff struct{ fakeBackend }

func (*cutOff) Members() []*eventbus.Member {
	return []*eventbus.Member{
		{Name: "db", Status: eventbus.StatusAlive}, {Name: "web1", Status: eventbus.StatusAlive},
		{Name: "web2", Status: eventbus.StatusFailed},
	}
}

// If the others are alive, a rotation after serf force-leave would split the cluster.
func TestRotationOnAnAgentThatIsCutOffAdvisesWaiting(t *testing.T) {
	addr := serveBackend(t, withView(&cutOff{}, agent.ViewIsolated, "web2"), rpc.ServerConfig{})
	out, hints, status := runOn(addr, false, "keys", "-rotate="+keyForAll)
	if status != 1 || !strings.HasSuffix(out, "missing: web2\n") || hints != "hint: "+unreachedHint+"\n" {
		t.Errorf("exit status %d, printed %q and %q", status, out, hints)
	}
}

func TestReadingCommandsWarnOfADoubtfulView(t *testing.T) {
	addr := serveBackend(t, withView(&cutOff{}, agent.ViewIsolated, "web2", "web3"), rpc.ServerConfig{})
	for _, tt := range []struct{ command, text, field string }{
		{"keys -list", "]\n", `"keys":{`},
		{"reachability", "all live nodes that this agent knows, but not: web2, web3\n", `"reachable":false`},
	} {
		out, warnings, status := runOn(addr, false, strings.Fields(tt.command)...)
		if status != 0 || !strings.HasSuffix(out, tt.text) ||
			!strings.HasPrefix(warnings, doubtWarning+"isolated") || !strings.HasSuffix(warnings, "missing: web2, web3\n") {
			t.Errorf("%s: exit status %d, printed %q and %q", tt.command, status, out, warnings)
		}
		out, warnings, status = runOn(addr, false, strings.Fields(tt.command+" -format=json")...)
		out = withoutSpace(out)
		if status != 0 || warnings != "" ||
			!strings.Contains(out, tt.field) || !strings.Contains(out, `"doubt":"isolated`) {
			t.Errorf("%s as JSON: exit status %d, printed %q and %q", tt.command, status, out, warnings)
		}
	}
}
