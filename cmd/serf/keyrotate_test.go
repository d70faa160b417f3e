package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
)

func TestRotationRepeatsStepsWithoutResponse(t *testing.T) {
	failed := errors.New("not all nodes reported success")
	tests := []struct {
		name    string
		results []rpc.KeyResult // of the first calls; later calls succeed
		calls   int
		fails   bool
	}{
		{"all members respond", nil, 1, false},
		{"missing responses once", []rpc.KeyResult{{NumNodes: 5, NumResp: 1}}, 2, false},
		{"one member never responds", []rpc.KeyResult{{NumNodes: 5, NumResp: 4}, {NumNodes: 5, NumResp: 4}, {NumNodes: 5, NumResp: 4}}, 3, true},
		{"one member reports an error", []rpc.KeyResult{{NumNodes: 5, NumResp: 4, NumErr: 1}}, 1, true},
		{"no connection to the agent", []rpc.KeyResult{{}}, 1, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var stderr bytes.Buffer
			calls := 0
			a := keyAction{run: func(*rpc.Client, context.Context, string) (rpc.KeyResult, error) {
				calls++
				if calls <= len(tt.results) {
					return tt.results[calls-1], failed
				}
				return rpc.KeyResult{NumNodes: 5, NumResp: 5}, nil
			}}
			k := &keyRun{program: &program{stderr: &stderr, terminal: true}, repeats: rotateRepeats}
			if _, err := k.ask(a, "key"); (err != nil) != tt.fails || calls != tt.calls {
				t.Errorf("%d calls, error %v; want %d calls, failure %v", calls, err, tt.calls, tt.fails)
			}
			if reported := stderr.Len() > 0; reported != (tt.calls > 1) {
				t.Errorf("reported: %q", stderr.String())
			}
		})
	}
}

// hostFailure is a cluster of two, in which one member fails while a key is installed. The other
// one records the key operations.
type hostFailure struct {
	fakeBackend
	steps []string
	after int // it fails after one more step than this
}

// restarted is like hostFailure, but knows db only from its snapshot.
type restarted struct{ hostFailure }

func (*restarted) Members() []*eventbus.Member { return nil }

func (*restarted) RatedView() agent.RatedView {
	return agent.RatedView{View: &agent.View{Members: []*eventbus.Member{{Name: "db", Status: eventbus.StatusFailed}}}}
}

func (h *hostFailure) Members() []*eventbus.Member {
	db := &eventbus.Member{Name: "db", Status: eventbus.StatusAlive}
	if len(h.steps) > h.after {
		db.Status = eventbus.StatusFailed
	}
	return []*eventbus.Member{{Name: "web1", Status: eventbus.StatusAlive}, db}
}

func (h *hostFailure) step(name string) (*agent.KeyResult, error) {
	h.steps = append(h.steps, name)
	return &agent.KeyResult{NumNodes: 1, NumResp: 1}, nil
}

func (h *hostFailure) InstallKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return h.step("install")
}

func (h *hostFailure) UseKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return h.step("use")
}

func (h *hostFailure) RemoveKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return h.step("remove")
}

func (h *hostFailure) ListKeys(context.Context) (*agent.KeyResult, error) {
	keys := map[string]int{keyForAll: 1}
	if !slices.Contains(h.steps, "remove") {
		keys["AAAA"] = 1
	}
	return &agent.KeyResult{Keys: keys, NumNodes: 1, NumResp: 1}, nil
}

func TestRotationStopsIfAMemberIsAbsent(t *testing.T) {
	early, late, lost := &hostFailure{}, &hostFailure{after: 2}, &restarted{}
	for _, tt := range []struct {
		cluster   rpc.Backend
		steps     *[]string
		wantSteps []string
		want      string
	}{
		{lost, &lost.steps, nil, "failed members would be locked out: db"},
		{early, &early.steps, []string{"install"}, "failed members would be locked out: db"},
		{late, &late.steps, []string{"install", "use", "remove"}, "failed members may still accept an old key: db"},
	} {
		addr, stop, err := startBackend(tt.cluster, rpc.ServerConfig{})
		if err != nil {
			t.Fatal(err)
		}
		out, _, status := runOn(addr, false, "keys", "-rotate="+keyForAll)
		if err := stop(); err != nil {
			t.Error(err)
		}
		if status != 1 || !strings.Contains(out, tt.want) {
			t.Errorf("exit status %d, printed %q; want status 1 and %q", status, out, tt.want)
		}
		if !slices.Equal(*tt.steps, tt.wantSteps) {
			t.Errorf("key operations: got %v, want %v", *tt.steps, tt.wantSteps)
		}
	}
}

func TestOnlyAForcedRotationContinuesIfAKeyIsNotStored(t *testing.T) {
	for _, tt := range []struct {
		force, fails bool
		messages     map[string]string
	}{
		{false, true, map[string]string{"db": "disk full"}},
		{true, false, map[string]string{"db": "disk full"}},
		{true, true, map[string]string{"db": "disk full", "web1": "encryption not enabled"}},
	} {
		a := keyAction{run: func(*rpc.Client, context.Context, string) (rpc.KeyResult, error) {
			return rpc.KeyResult{NumNodes: 3, NumResp: 3, NumErr: len(tt.messages), Messages: tt.messages, NotStored: []string{"db", "web2"}},
				errors.New("nodes reported failure")
		}}
		k := &keyRun{program: &program{}, repeats: rotateRepeats, force: tt.force}
		if _, err := k.ask(a, "key"); (err != nil) != tt.fails || len(k.notStored) != 2 {
			t.Errorf("%+v: got %v, and %v as not stored", tt, err, k.notStored)
		}
	}
}

func TestForcedRotationContinuesWithoutSilentMembers(t *testing.T) {
	calls := 0
	a := keyAction{run: func(*rpc.Client, context.Context, string) (rpc.KeyResult, error) {
		calls++
		return rpc.KeyResult{NumNodes: 3, NumResp: 2}, errors.New("2/3 nodes reported success")
	}}
	var out bytes.Buffer
	k := &keyRun{program: &program{stdout: &out}, repeats: rotateRepeats, force: true}
	for range 2 {
		if _, err := k.do(a, "key"); err != nil {
			t.Fatal(err)
		}
	}
	if calls != rotateRepeats+2 || !strings.Contains(out.String(), "Continuing without 1 of 3 members") {
		t.Errorf("%d calls, printed %q", calls, &out)
	}
	if err := k.reportRotation(1); err == nil {
		t.Error("the rotation is reported as a success")
	}
}

func TestMissingResponsesAreReported(t *testing.T) {
	for _, tt := range []struct {
		result rpc.KeyResult
		want   string
	}{
		{rpc.KeyResult{NumNodes: 5, NumResp: 3}, "no response from 2 of 5 members; run serf reachability to list them"},
		{rpc.KeyResult{NumNodes: 5, NumResp: 5, NumErr: 1}, ""},
		{rpc.KeyResult{}, ""}, // rejected by the agent
	} {
		k := &keyRun{program: &program{}}
		_ = k.failed(keyList, tt.result, errors.New("failed"))
		if got := strings.Join(k.program.hints, "\n"); got != tt.want {
			t.Errorf("%+v: got the hint %q, want %q", tt.result, got, tt.want)
		}
	}
}

// A silent member is usually down. If its key list is too large, its own log names the setting.
func TestSilentMemberCausesNoHintAboutTheSizeLimit(t *testing.T) {
	for _, action := range []keyAction{keyList, keyInstall, keyUse, keyRemove} {
		action.run = func(*rpc.Client, context.Context, string) (rpc.KeyResult, error) {
			return rpc.KeyResult{NumNodes: 2, NumResp: 1}, errors.New("failed")
		}
		k := &keyRun{program: &program{}, json: true}
		_, err := k.do(action, "key")
		if hints := strings.Join(k.program.hints, "\n"); err == nil || strings.Contains(hints, "size_limit") {
			t.Errorf("%s: got %v and %q", action.flag, err, hints)
		}
	}
}

// stoppedHost is a cluster of two, one member of which has left.
type stoppedHost struct{ hostFailure }

func (*stoppedHost) Members() []*eventbus.Member {
	return []*eventbus.Member{{Name: "web1", Status: eventbus.StatusAlive}, {Name: "db", Status: eventbus.StatusLeft}}
}

func (*stoppedHost) ListKeys(context.Context) (*agent.KeyResult, error) {
	return &agent.KeyResult{Keys: map[string]int{keyForAll: 1}, NumNodes: 1, NumResp: 1}, nil
}

func TestKeyChangesNameMembersThatHaveLeft(t *testing.T) {
	addr, stop, err := startBackend(&stoppedHost{}, rpc.ServerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	for _, action := range []string{"-rotate=", "-use=", "-remove="} {
		out, warnings, status := runOn(addr, action != "-rotate=", "keys", action+keyForAll)
		if status != 0 || !strings.Contains(warnings, leftMembersWarning+"db\n") || strings.Contains(out, "All members use") {
			t.Errorf("%s: exit status %d, printed %q and %q", action, status, out, warnings)
		}
		out, _, _ = runOn(addr, false, "keys", "-format=json", action+keyForAll)
		if !strings.Contains(strings.Join(strings.Fields(out), ""), `"left":["db"]`) {
			t.Errorf("%s: printed %q", action, out)
		}
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// The shell keeps the carriage return in -rotate="$(cat key)" for a file from Windows.
func TestRotationAcceptsAKeyWithACarriageReturn(t *testing.T) {
	n1 := startAgent(program{}, "n1", "-encrypt=AAAAAAAAAAAAAAAAAAAAAA==",
		"-keyring-file="+t.TempDir()+"/keyring")
	defer n1.checkExit(t, 1)
	defer n1.stop()
	out, errs, status := runOn(n1.awaitOutput(t, banner)[2], false, "keys", "-rotate="+keyForAll+"\r")
	if status != 0 || !strings.Contains(out, "removed 1 old key\n") {
		t.Errorf("exit status %d, want a complete rotation:\n%s%s", status, out, errs)
	}
}
