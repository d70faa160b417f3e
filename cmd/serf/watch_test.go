package main

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// awaitEvent sends events to the agent at addr until the output of watch has one. The command may
// have just started, and miss the first ones.
func awaitEvent(t *testing.T, addr string, output func() string) {
	t.Helper()
	testutil.Eventually(t, "the event is printed", func() bool {
		_, _, status := runAgainst(addr, testTimeout, "event", "-coalesce=false", "deploy", "a\tb\n")
		return status == 0 && strings.Contains(output(), "deploy")
	})
}

func TestWatchPrintsLinesForScripts(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	m := n1.awaitOutput(t, banner)
	all, web := startCommand("watch", "-rpc-addr="+m[2]), startCommand("watch", "-rpc-addr="+m[2], "-tag", "role=w.b")
	defer all.stop()
	defer web.stop()
	const time = `^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\S+\t`
	for _, watch := range []*runningCommand{all, web} {
		awaitEvent(t, m[2], watch.out.String)
		watch.awaitOutput(t, time+`user\tdeploy\ta\\tb\\n$`)
	}
	n2 := startAgent(program{}, "n2", "-join="+m[1], "-tag", "role=db")
	defer n2.stop()
	all.awaitOutput(t, time+`member-join\tn2\t127\.0\.0\.1:\d+\trole=db$`)
	n3 := startAgent(program{}, "n3", "-join="+m[1], "-tag", "role=web")
	defer n3.stop()
	web.awaitOutput(t, time+`member-join\tn3\t127\.0\.0\.1:\d+\trole=web$`)
	n3.awaitOutput(t, banner)
	n3.signals <- os.Interrupt
	web.awaitOutput(t, time+`member-leave\tn3\t`)
	n1.stop()
	web.awaitOutput(t, time+`disconnected\t127\.0\.0\.1:\d+\t.`)
	if strings.Contains(web.out.String(), "n2") {
		t.Errorf("n2 has another role than -tag:\n%s", web.out)
	}
	for _, watch := range []*runningCommand{all, web} {
		watch.signals <- os.Interrupt
		watch.checkExit(t, 0)
	}
}

func TestWatchRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	addr := n1.awaitOutput(t, banner)[2]
	for args, want := range map[string]string{
		"-interval=1ms": "Invalid -interval 1ms: want at least 100ms\n",
		"-tag=role":     "Error: Invalid tag: 'role'\n",
		"-tag=role=[":   "Error querying agent: error parsing regexp: missing closing ]: `[`\n",
	} {
		if out, _, status := runAgainst(addr, testTimeout, "watch", args); status != 1 || out != want {
			t.Errorf("%s: exit status %d, printed %q, want %q", args, status, out, want)
		}
	}
}

func TestWatchEndsWhenAgentRejectsIt(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	addr := n1.awaitOutput(t, banner)[2]
	watch := startCommand("watch", "-rpc-addr="+addr)
	defer watch.stop()
	awaitEvent(t, addr, watch.out.String)
	n1.stop()
	watch.awaitOutput(t, `\tdisconnected\t`)
	n1 = startAgent(program{}, "n1", "-rpc-addr="+addr, "-rpc-auth=secret")
	defer n1.stop()
	watch.checkExit(t, 1)
	watch.awaitOutput(t, "^Error querying agent: Authentication required$")
}

func TestSentQueriesAndRunsAppearInWatchAndAPI(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1", "-http-addr=127.0.0.1:0")
	defer n1.stop()
	m := n1.awaitOutput(t, banner)
	n2 := startAgent(program{}, "n2", "-join="+m[1], "-event-handler=query:echo=echo done")
	defer n2.stop()
	n1.awaitOutput(t, `EventMemberJoin: n2`)
	n2.awaitOutput(t, banner)
	watch := startCommand("watch", "-rpc-addr="+m[2])
	defer watch.stop()
	awaitEvent(t, m[2], watch.out.String)
	for _, command := range []string{"query", "run"} {
		if out, _, status := runAgainst(m[2], testTimeout, command, "-node=n2", "echo", "v1"); status != 0 {
			t.Fatalf("%s: exit status %d\n%s", command, status, out)
		}
	}
	watch.awaitOutput(t, `\tquery-sent\techo\tv1$`)
	id := watch.awaitOutput(t, `\trun-sent\techo\t([0-9a-f]{16})$`)[1]
	n2.awaitOutput(t, `Run 'echo' `+id+` started`)

	url := n1.awaitOutput(t, `Listening on (http://\S+)`)[1] + "/v1/events?filter="
	for _, test := range []struct{ filter, want string }{
		{"query-sent:echo&wait=1m", `"name":"echo","ltime":\d+,"id":\d+,"payload":"v1"}]`},
		{"run-sent&wait=1m", `"name":"echo","run":"` + id + `"}]`},
		{"*", `"event":"query-sent".*"event":"run-sent"`},
		{"query", `"events":\[]`},
	} {
		response, err := http.Get(url + test.filter)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || !regexp.MustCompile(`(?s)`+test.want).Match(body) {
			t.Errorf("filter %s: got %s and %v, want %s", test.filter, body, err, test.want)
		}
	}
}
