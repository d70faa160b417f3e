//go:build real

package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/openapi"
)

// TestCurlWaitsForChanges runs a client that consists of one curl command. It waits until the list
// of members differs from the one in its file.
func TestCurlWaitsForChanges(t *testing.T) {
	ip := process.LoopbackSubnet(t) + ".1"
	a := startAgent(t, "one", ip)
	dir := t.TempDir()
	list := filepath.Join(dir, "members.json")
	request := func(wait string) string {
		run(t, "curl", "-sSf", "--etag-compare", filepath.Join(dir, "etag"), "--etag-save", filepath.Join(dir, "etag"),
			"-o", list, "http://"+ip+":7380/v1/members?tag=role=web&wait="+wait)
		content, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	for range 2 { // the second response is empty, and the file stays as it is
		if got := request("1s"); strings.TrimSpace(got) != `{"members":[]}` {
			t.Fatalf("got %s, want no members", got)
		}
	}
	changed := make(chan string, 1)
	go func() {
		defer close(changed) // also if the request fails the test
		changed <- request("60s")
	}()
	run(t, process.Ours, "tags", "-rpc-addr="+a.RPC, "-set", "role=web")
	if got := <-changed; !strings.Contains(got, `"name":"one"`) {
		t.Errorf("after a change of tags: got %s, want the member", got)
	}
}

func TestRequestsAboveTheLimitsAreRejected(t *testing.T) {
	ip := process.LoopbackSubnet(t) + ".1"
	startAgent(t, "one", ip, "-http-anonymous=event")
	dir := t.TempDir()
	large := filepath.Join(dir, "large")
	testutil.WriteFile(t, large, strings.Repeat("x", 65<<10))
	url := "http://" + ip + ":7380"
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"a body of 65 KiB":   {[]string{"--data-binary", "@" + large, url + "/v1/events/x"}, "413"},
		"a header of 17 KiB": {[]string{"-H", "X: " + strings.Repeat("x", 17<<10), url + "/v1/members"}, "431"},
		"another host name":  {[]string{"-H", "Host: evil.example", url + "/v1/members"}, "403"},
		"another origin":     {[]string{"-H", "Origin: http://evil.example", "-X", "POST", url + "/v1/events/x"}, "403"},
		"an ordinary event":  {[]string{"--data-binary", "v1", url + "/v1/events/x"}, "204"},
		"more than its role": {[]string{"-X", "POST", url + "/v1/leave"}, "401"},
	} {
		if got := run(t, "curl", append([]string{"-sS", "-o", "/dev/null", "-w", "%{http_code}"}, c.args...)...); got != c.want {
			t.Errorf("%s: got status %s, want %s", name, got, c.want)
		}
	}
}

func TestReadinessNamesTheMissingMembers(t *testing.T) {
	network := process.LoopbackSubnet(t)
	startAgent(t, "one", network+".1", "-retry-join="+network+".9:7946")
	startAgent(t, "two", network+".2", "-snapshot="+filepath.Join(t.TempDir(), "snapshot"))
	for url, want := range map[string]string{
		"http://" + network + ".1:7380/readyz": "joining: no response from " + network + ".9:7946 yet\n",
		"http://" + network + ".2:7380/readyz": "ok\n", // the first member of a cluster
	} {
		if got := run(t, "curl", "-sS", url); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestInfoIsTheSameAsOverRPC(t *testing.T) {
	ip := process.LoopbackSubnet(t) + ".1"
	a := startAgent(t, "one", ip, "-http-anonymous=operator", "-event-handler=user:x=true")
	groups := func(text string) string {
		var info map[string]map[string]string
		if err := json.Unmarshal([]byte(text), &info); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(slices.Sorted(maps.Keys(info)))
	}
	got := groups(run(t, "curl", "-sS", "http://"+ip+":7380/v1/info"))
	if want := groups(run(t, process.Ours, "info", "-rpc-addr="+a.RPC, "-format=json")); got != want {
		t.Errorf("got the groups %s, want %s", got, want)
	}
}

const (
	operatorToken = "0123456789abcdef"
	firstKey      = "MDEyMzQ1Njc4OWFiY2RlZg=="
	secondKey     = "ZmVkY2JhOTg3NjU0MzIxMA=="
)

// exchange is a request for an operation of the OpenAPI description.
type exchange struct {
	operation, path string
	args            []string // of curl
	want            string   // in the response
}

// exchanges contains all operations, in an order in which they succeed. {SECOND} is the address
// of the second agent. Streams do not end, so their responses are read until they contain want.
var exchanges = []exchange{
	{"GET /", "/", nil, "<!doctype html>"},
	{"GET /page.css", "/page.css", nil, "color-scheme"},
	{"GET /page.js", "/page.js", nil, "textContent"},
	{"GET /counters.js", "/counters.js", nil, "packets_dropped"},
	{"GET /services.js", "/services.js", nil, "drained"},
	{"GET /member.js", "/member.js", nil, "serf doctor"},
	{"GET /values.js", "/values.js", nil, "drawValues"},
	{"GET /view.js", "/view.js", nil, "updateList"},
	{"GET /cluster.js", "/cluster.js", nil, "v1/stream"},
	{"GET /openapi.json", "/openapi.json", nil, "3.1.0"},
	{"GET /livez", "/livez", nil, "ok"},
	{"GET /readyz", "/readyz", nil, "ok"},
	{"GET /metrics", "/metrics", nil, `serf_members{status="alive"} 2`},
	{"GET /v1/members", "/v1/members?near=two", nil, `"name":"a/<b>"`},
	{"GET /v1/members/{name}", "/v1/members/a%2F%3Cb%3E", nil, `"self":true`},
	{"POST /v1/events/{name}", "/v1/events/deploy", []string{"--data-binary", "v1"}, ""},
	{"POST /v1/queries/{name}", "/v1/queries/uptime?timeout=1s&ack=true", nil, `"payload":"up\n"`},
	{"GET /v1/events", "/v1/events?filter=user&wait=10s", nil, `"payload":"v1"`},
	{"GET /v1/events", "/v1/events", nil, `"event":"member-join"`},
	{"GET /v1/stream", "/v1/stream", nil, `"state":"alive"`},
	{"GET /v1/log", "/v1/log", nil, `"log":`},
	{"PUT /v1/values/{name}", "/v1/values/mode", []string{"--data-binary", "<on>"}, `"confirmed":true`},
	{"GET /v1/values", "/v1/values", nil, `"value":"<on>"`},
	{"GET /v1/values/{name}", "/v1/values/mode", nil, `"value":"<on>"`},
	{"PATCH /v1/values", "/v1/values", []string{"-d", `{"mode":"off","other":null}`}, `"confirmed":true`},
	{"POST /v1/values/{name}/undo", "/v1/values/mode/undo", nil, `"restored":{"mode":"<on>"}`},
	{"POST /v1/values", "/v1/values", []string{"-d", `{"values":{"mode":{"value":"saved"}}}`}, `"confirmed":true`},
	{"GET /v1/values", "/v1/values?history=true&strict=true", nil, `"previous":"<on>"`},
	{"DELETE /v1/values/{name}", "/v1/values/mode", nil, `"members":2`},
	{"GET /v1/tags", "/v1/tags", nil, `{"role":"web"}`},
	{"PATCH /v1/tags", "/v1/tags", []string{"-d", `{"role":null,"dc":"east"}`}, `{"dc":"east"}`},
	{"PUT /v1/tags", "/v1/tags", []string{"-d", `{"role":"db"}`}, `{"role":"db"}`},
	{"POST /v1/join", "/v1/join", []string{"-d", `{"addresses":["{SECOND}"]}`}, `"joined":1`},
	{"GET /v1/keys", "/v1/keys", nil, `"primary":2`},
	{"POST /v1/keys/install", "/v1/keys/install", []string{"-d", `{"key":"` + secondKey + `"}`}, `"errors":{}`},
	{"POST /v1/keys/use", "/v1/keys/use", []string{"-d", `{"key":"` + secondKey + `"}`}, `"errors":{}`},
	{"POST /v1/keys/remove", "/v1/keys/remove", []string{"-d", `{"key":"` + firstKey + `"}`}, `"errors":{}`},
	{"GET /v1/rtt", "/v1/rtt?to=two", nil, `"to":"two"`},
	{"GET /v1/verdict", "/v1/verdict", nil, `"result":`},
	{"GET /v1/info", "/v1/info", nil, `"query:uptime":"echo up"`},
	{"POST /v1/doctor", "/v1/doctor?quick=true", nil, `"id":"ports"`},
	{"GET /v1/targets", "/v1/targets?port=9100", nil, ".2:9100"},
	{"POST /v1/members/{name}/force-leave", "/v1/members/two/force-leave?prune=true", nil, ""},
	{"POST /v1/leave", "/v1/leave", nil, ""},
}

// send sends the request to the agent at ip with curl.
func (e exchange) send(t *testing.T, ip string) (status int, contentType, body string) {
	t.Helper()
	if e.operation != "GET /v1/stream" && e.operation != "GET /v1/log" {
		return e.sendFor(t, ip, time.Minute)
	}
	for wait := time.Second; ; wait *= 2 {
		status, contentType, body = e.sendFor(t, ip, wait)
		if strings.Contains(body, e.want) || wait > 30*time.Second {
			return status, contentType, body
		}
	}
}

// sendFor is send with a limit for the time until the response is complete.
func (e exchange) sendFor(t *testing.T, ip string, limit time.Duration) (status int, contentType, body string) {
	t.Helper()
	method, _, _ := strings.Cut(e.operation, " ")
	args := append([]string{
		"-sSg", "-X", method, "-H", "Authorization: Bearer " + operatorToken, "-H", "Content-Type: application/json",
		"-w", "\n%{http_code} %{content_type}", "-N", "--max-time", fmt.Sprint(limit.Seconds()),
		"http://" + ip + ":7380" + e.path,
	}, e.args...)
	out, err := exec.CommandContext(t.Context(), "curl", args...).Output()
	const timeout = 28 // exit status
	if exit := (*exec.ExitError)(nil); err != nil && !(errors.As(err, &exit) && exit.ExitCode() == timeout) {
		t.Fatalf("%s: %v", e.operation, err)
	}
	end := strings.LastIndex(string(out), "\n")
	code, contentType, _ := strings.Cut(string(out[end+1:]), " ")
	if status, err = strconv.Atoi(code); err != nil {
		t.Fatalf("%s: %v", e.operation, err)
	}
	return status, contentType, string(out[:end])
}

// TestEveryOperationFitsItsDescription requests each operation of the OpenAPI description from an
// agent, and compares the response with the description.
func TestEveryOperationFitsItsDescription(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	testutil.WriteFile(t, tokens, "operator ci "+operatorToken+"\n")
	network := process.LoopbackSubnet(t)
	ip := network + ".1"
	first := startAgent(t, "a/<b>", ip, "-encrypt="+firstKey, "-auth-tokens-file="+tokens, "-tag=role=web",
		"-event-handler=query:uptime=echo up", "-snapshot="+tokens+".first")
	second := startAgent(t, "two", network+".2", "-encrypt="+firstKey, "-snapshot="+tokens+".second", "-join="+first.Bind, "-profile=local")
	if err := first.AwaitMembers(t.Context(), 2, time.Minute); err != nil {
		t.Fatal(err)
	}
	d, err := openapi.Parse(run(t, "curl", "-sSf", "http://"+ip+":7380/openapi.json"))
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the first probe has measured the round-trip time", func() bool {
		status, _, _ := exchange{"GET /v1/rtt", "/v1/rtt?to=two", nil, ""}.send(t, ip)
		return status == 200
	})
	missing := slices.Clone(d.Operations)
	for _, e := range exchanges {
		if strings.Contains(e.path, "/force-leave") {
			second.Kill()
			testutil.Eventually(t, "the killed member has failed", func() bool {
				_, _, text := exchange{"GET /v1/members", "/v1/members?status=failed", nil, ""}.send(t, ip)
				return strings.Contains(text, "two")
			})
		}
		e.args = slices.Clone(e.args)
		for i, arg := range e.args {
			e.args[i] = strings.ReplaceAll(arg, "{SECOND}", second.Bind)
		}
		status, contentType, body := e.send(t, ip)
		if status >= 300 || !strings.Contains(body, e.want) {
			t.Errorf("%s: got status %d and %s, want %s", e.path, status, body, e.want)
		}
		if err := d.Check(e.operation, status, contentType, body); err != nil {
			t.Error(err)
		}
		checkMessages(t, d, e.operation, body)
		missing = slices.DeleteFunc(missing, func(o string) bool { return o == e.operation })
	}
	if len(missing) > 0 {
		t.Errorf("operations without a request: %v", missing)
	}
	if status, err := first.Wait(time.Minute); status != 0 || err != nil {
		t.Errorf("after the leave, the agent exited with status %d, %v", status, err)
	}
}

// checkMessages compares the messages of an event stream with their schema.
func checkMessages(t *testing.T, d *openapi.Description, operation, body string) {
	t.Helper()
	schema := map[string]string{"GET /v1/stream": "Event", "GET /v1/log": "LogLine"}[operation]
	if schema != "" && !strings.Contains("\n"+body, "\ndata: ") {
		t.Errorf("%s: no message in %q", operation, body)
	}
	for line := range strings.Lines(body) {
		if data, ok := strings.CutPrefix(line, "data: "); ok && schema != "" {
			if err := d.CheckSchema(schema, data); err != nil {
				t.Errorf("%s: %v", operation, err)
			}
		}
	}
}
