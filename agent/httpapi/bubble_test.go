package httpapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// bubbleClient sends requests to a real agent on virtual time, each on a connection of its own.
type bubbleClient struct {
	t    *testing.T
	http http.Client
}

// serveInBubble serves a until the end of a test that synctest runs.
func serveInBubble(t *testing.T, a *agent.Agent) *bubbleClient {
	ln := testutil.NewPipeListener()
	serveListener(t, nil, ln, func(c *Config) {
		c.Agent, c.Backend, c.Anonymous.Remote = a, rpc.ForAgent(a), auth.Operator
	})
	dial := func(context.Context, string, string) (net.Conn, error) { return ln.Dial("10.9.9.9:1000"), nil }
	return &bubbleClient{t, http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
}

type bubbleResponse struct {
	status int
	body   string
}

// send sends a request without a body. It can be called from any goroutine.
func (c *bubbleClient) send(method, target string) bubbleResponse {
	r, _ := http.NewRequestWithContext(c.t.Context(), method, "http://127.0.0.1"+target, nil)
	response, err := c.http.Do(r)
	if err != nil {
		c.t.Error(err)
		return bubbleResponse{}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Error(err)
	}
	return bubbleResponse{response.StatusCode, string(body)}
}
