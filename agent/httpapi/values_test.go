package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// fakeValues is the store of an agent that is alone.
type fakeValues struct {
	rpc.Values
	receipt valuetable.Receipt // of each write

	mu      sync.Mutex
	table   valuetable.Table
	changed chan struct{}
}

func (v *fakeValues) Read(context.Context) (map[string]rpc.Value, <-chan struct{}, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.table.Values(), v.changed, nil
}

func (v *fakeValues) Write(_ context.Context, texts map[string]string, user string) (rpc.ValueResult, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	next, err := v.table.Write(texts, "a", user, time.Now())
	if err != nil {
		return rpc.ValueResult{}, err
	}
	close(v.changed)
	v.table, v.changed = next, make(chan struct{})
	return valuetable.Tally(map[string]valuetable.Receipt{"a": v.receipt}, 0), nil
}

// serveValues returns the URL of the values of a single agent, and its store.
func serveValues(t *testing.T, receipt valuetable.Receipt) (string, rpc.Values) {
	a := startMember(t, "a", "")
	store := &fakeValues{receipt: receipt, changed: make(chan struct{})}
	return serve(t, nil, func(c *Config) { c.Agent, c.Backend, c.Values = a, rpc.ForAgent(a), store }) + "/v1/values", store
}

func TestValuesOverHTTP(t *testing.T) {
	url, _ := serveValues(t, valuetable.Saved)
	for _, c := range []struct {
		method, path, body, header string
		status                     int
		want                       string
	}{
		{"GET", "", "", "", 200, `{"values":{}}`},
		{"PUT", "/x", "on", "", 401, "operator"},
		{"PUT", "/x", "<\"on\">\n", asOperator, 200, `"unreached":[],"unsupported":[],"confirmed":true`},
		{"PUT", "/x", "", asOperator, 400, "use DELETE"},
		{"PUT", "/x", "a\nb", asOperator, 400, "one line"},
		{"PUT", "/x", strings.Repeat("a", 513), asOperator, 413, "512 bytes"},
		{"PUT", "/a%20b", "on", asOperator, 400, "invalid name"},
		{"GET", "/a%20b", "", "", 400, "invalid name"},
		{"GET", "", "", "", 200, `{"values":{"x":{"value":"<\"on\">","by":"a"}}}`},
		{"DELETE", "/x", "", asOperator, 200, `"members":1`},
		{"GET", "/x", "", "", 200, `{"value":"","by":""}`},
	} {
		response, text := request(t, c.method, url+c.path, c.body, cmp.Or(c.header, "Accept: */*"))
		if response.StatusCode != c.status || !strings.Contains(text, c.want) {
			t.Errorf("%s %s: got %d with %s, want %d with %s", c.method, c.path, response.StatusCode, text, c.status, c.want)
		}
	}
	response, _ := request(t, "PUT", url+"/x", "on", asOperator, `If-Match: "1"`)
	testutil.Want(t, "the status of a conditional change", response.StatusCode, http.StatusBadRequest)
}

func TestUnconfirmedValueIsNotASuccess(t *testing.T) {
	url, _ := serveValues(t, valuetable.Received)
	if response, text := request(t, "PUT", url+"/x", "on", asOperator); response.StatusCode != 502 || !strings.Contains(text, `"unconfirmed"`) {
		t.Errorf("got %d with %s", response.StatusCode, text)
	}
}

func TestClientWaitsForOneValue(t *testing.T) {
	url, store := serveValues(t, valuetable.Received)
	first, _ := request(t, "GET", url+"/x", "")
	known := "If-None-Match: " + first.Header.Get("ETag")
	_, err := store.Write(t.Context(), map[string]string{"other": "1"}, "")
	testutil.Require(t, err)
	response, _ := request(t, "GET", url+"/x?wait=1s", "", known)
	testutil.Want(t, "the status without a change", response.StatusCode, http.StatusNotModified)
	go func() { _, _ = store.Write(t.Context(), map[string]string{"x": "on"}, "") }()
	_, text := request(t, "GET", url+"/x?wait=5m", "", known)
	testutil.Want(t, "the changed value", text, `{"value":"on","by":"a"}`+"\n")
}
