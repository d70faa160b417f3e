package interfaces

import (
	"fmt"
	"io"
	"net/http"
	"strings"
)

func httpCalls() []call {
	request := func(name string, traits trait) call {
		return call{name, traits, func(c *client) error { return c.request(name) }}
	}
	var calls []call
	for _, name := range []string{
		"GET /", "GET /page.css", "GET /page.js", "GET /cluster.js", "GET /member.js", "GET /counters.js",
		"GET /services.js", "GET /values.js", "GET /view.js", "GET /openapi.json", "GET /livez", "GET /readyz", "GET /metrics",
		"GET /v1/members", "GET /v1/members?tag=role=web", "GET /v1/members?name=real",
		"GET /v1/members?near=real&limit=5", "GET /v1/members?limit=5", "GET /v1/members/real",
		"GET /v1/rtt?to={probed}", "GET /v1/targets?service=http", "GET /v1/verdict", "GET /v1/info",
		"GET /v1/events?limit=5", "GET /v1/stream", "GET /v1/log", "POST /v1/doctor?quick=true",
		"PUT /v1/values/mode", "GET /v1/values", "GET /v1/values/mode", "DELETE /v1/values/mode",
		"PATCH /v1/values", "POST /v1/values", "POST /v1/values/mode/undo",
		"GET /v1/values?history=true", "GET /v1/values?strict=true",
		"GET /v1/tags", "PATCH /v1/tags", "PUT /v1/tags", "POST /v1/join",
		"POST /v1/queries/uptime", "GET /v1/keys", "POST /v1/keys/install", "POST /v1/keys/use",
		"POST /v1/keys/remove", "POST /v1/events/deploy",
	} {
		calls = append(calls, request(name, 0))
	}
	return append(calls, request("POST /v1/members/mock-0002/force-leave", changesList), request("POST /v1/leave", stopsAgent))
}

// bodies has the body of each request that needs one.
var bodies = map[string]string{
	"PUT /v1/values/mode":    "http-{count}",
	"PATCH /v1/values":       `{"mode":"patch-{count}","count":"{count}"}`,
	"POST /v1/values":        `{"values":{"mode":{"value":"import-{count}"}}}`,
	"PATCH /v1/tags":         `{"patch":"{count}"}`,
	"PUT /v1/tags":           `{"port_api":"8080","put":"{count}"}`,
	"POST /v1/join":          `{"addresses":["{seed}"]}`,
	"POST /v1/keys/install":  `{"key":"{other}"}`,
	"POST /v1/keys/use":      `{"key":"{primary}"}`,
	"POST /v1/keys/remove":   `{"key":"{other}"}`,
	"POST /v1/events/deploy": "v1",
}

// request reads the whole response, or only the start of one that does not end.
func (c *client) request(name string) error {
	method, path, _ := strings.Cut(c.expand(name), " ")
	request, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.target.http+path, strings.NewReader(c.expand(bodies[name])))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	// The client would otherwise drain an endless response for a while, in order to reuse the
	// connection. A quick series of requests would then reach the agent's limit on streams.
	isEndless := path == "/v1/stream" || path == "/v1/log"
	request.Close = isEndless
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode >= http.StatusMultipleChoices:
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, text)
	case isEndless:
		return errorOf(response.Body.Read(make([]byte, 1)))
	}
	return errorOf(io.Copy(io.Discard, response.Body))
}
