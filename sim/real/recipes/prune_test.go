//go:build real

package recipes

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// mockSerf runs the script in the variable for its command.
const mockSerf = `#!/bin/sh
case $* in
'members -strict -tag role=web -columns=name -status=alive') eval "$ALIVE" ;;
'members -strict -tag role=web -columns=name -status=failed|left') eval "$DEPARTED" ;;
'release -list -format=json -service=http') eval "$HTTP" ;;
'release -list -format=json -service=api') eval "$API" ;;
'force-leave -prune -- '*) eval "$PRUNE" ;;
*) echo "unexpected arguments: $*"; exit 1 ;;
esac
`

// The site has two services. web1 and web2 are alive, web30 is cut off, and web3 is gone.
func TestGuardsOfThePruningScript(t *testing.T) {
	const (
		broken  = "echo no agent; exit 1" // serf prints its errors to the standard output
		serving = `{"member": "web1", "state": "serving", "behind": false, "error": ""}`
		silent  = `{"member": "web2", "state": "unreachable", "behind": null, "error": "no reply"}`
		failed  = `{"member": "web3", "state": "unreachable", "behind": null, "error": "member is failed"}`
		left    = `{"member": "web30", "state": "left", "behind": null, "error": ""}`
		running = `{"version": "v2"}`
	)
	list := func(inProgress string, servers ...string) string {
		return `echo '{"in_progress": ` + inProgress + `, "servers": [` + strings.Join(servers, ",") + `]}'`
	}
	bin := t.TempDir()
	script := testutil.ManualExample(t, "../../../docs/applications.md", "#!/bin/bash")
	for name, text := range map[string]string{
		"prune-hosts": strings.Replace(script, "(http)", "(http api)", 1),
		"list-hosts":  "#!/bin/sh\neval \"$HOSTS\"\n",
		"serf":        mockSerf,
	} {
		testutil.Require(t, os.WriteFile(filepath.Join(bin, name), []byte(text), 0o755))
	}

	type mocks = map[string]string
	for name, tt := range map[string]struct {
		mocks           mocks
		pruned, failure string
	}{
		"host is gone":        {pruned: "web3\n"},
		"nothing to prune":    {mocks: mocks{"DEPARTED": "", "HTTP": list("null", serving), "HOSTS": broken}},
		"agent has restarted": {mocks: mocks{"DEPARTED": ""}, pruned: "web3\n"},
		"name begins another": {mocks: mocks{"HOSTS": "echo web1 web2 web30 web3-b"}, pruned: "web3\n"},
		"list lacks another role": {
			mocks: mocks{"API": list("null", strings.Replace(serving, "web1", "api1", 1))}, failure: "lacks the alive member api1",
		},
		"release begins during the provider's reply": {mocks: mocks{
			"HOSTS": "echo web1 web2; touch asked",
			"API":   "if [ -e asked ]; then " + list(running, serving) + "; else " + list("null", serving) + "; fi",
		}},

		"departed members unknown": {mocks: mocks{"DEPARTED": broken}, failure: "no agent"},
		"alive members unknown":    {mocks: mocks{"ALIVE": broken}, failure: "prune-hosts: no agent"},
		"releases unknown":         {mocks: mocks{"API": broken}, failure: "no agent"},
		"first prune fails":        {mocks: mocks{"PRUNE": broken}, failure: "no agent"},

		"provider fails halfway": {mocks: mocks{"HOSTS": "echo web1 web2; exit 1"}, failure: "list-hosts has failed"},
		"empty list":             {mocks: mocks{"HOSTS": ""}, failure: "lacks the alive member web1"},
		"partial list":           {mocks: mocks{"HOSTS": "echo web1"}, failure: "lacks the alive member web2"},
		"no member is alive":     {mocks: mocks{"ALIVE": "", "HOSTS": ""}, failure: "no web server is alive"},
		"untidy list":            {mocks: mocks{"HOSTS": `printf 'NAME\r\n\n"web1",\tweb2.example.com\n WEB30 \r'`}, pruned: "web3\n"},
		"odd names": {
			mocks:  mocks{"DEPARTED": `printf '%s\n' -v 'a b' "it's" '*' web. 'a\b' 'c d'`, "HOSTS": "echo web1 web2 web3 web30; echo c d"},
			pruned: "*\n-v\na b\na\\b\nit's\nweb.\n",
		},
		"host starts after the provider's reply": {
			mocks:  mocks{"HOSTS": "echo web1 web30; touch asked", "ALIVE": "echo web1; [ ! -e asked ] || echo web2"},
			pruned: "web3\n",
		},

		"release":                   {mocks: mocks{"HTTP": list(running, serving)}},
		"release of second service": {mocks: mocks{"API": list(running, serving)}},
		"silent server":             {mocks: mocks{"HTTP": list("null", serving, silent)}, failure: "http do not reply"},
		"all servers have departed": {mocks: mocks{"API": list("null", failed, left)}, failure: "api do not reply"},
	} {
		t.Run(name, func(t *testing.T) {
			env := mocks{
				"PATH":     bin + ":/usr/bin:/bin",
				"ALIVE":    "echo web1; echo web2",
				"DEPARTED": "echo web3; echo web30",
				"HOSTS":    "echo web1; echo web2; echo web30",
				"HTTP":     list("null", serving, failed, left),
				"API":      list("null", serving),
				"PRUNE":    `printf '%s\n' "$4" >>pruned`,
			}
			maps.Copy(env, tt.mocks)
			cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "prune-hosts"))
			cmd.Dir = t.TempDir()
			for name, value := range env {
				cmd.Env = append(cmd.Env, name+"="+value)
			}
			r, err := process.Run(cmd)
			testutil.Require(t, err)
			if pruned, _ := os.ReadFile(filepath.Join(cmd.Dir, "pruned")); string(pruned) != tt.pruned {
				t.Errorf("pruned %q, want %q", pruned, tt.pruned)
			}
			fails := tt.failure != ""
			if (r.Status != 0) != fails || (r.Stdout+r.Stderr != "") != fails || !strings.Contains(r.Stderr, tt.failure) {
				t.Errorf("got status %d and %q, want the failure %q", r.Status, r.Stdout+r.Stderr, tt.failure)
			}
		})
	}
}
