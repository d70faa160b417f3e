package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/eventbus"
	"serf/sim/testutil"
)

func TestFiltersMatchWholeValues(t *testing.T) { synctest.Test(t, testFiltersMatchWholeValues) }

func testFiltersMatchWholeValues(t *testing.T) {
	// Each member has its name as the tag stage, except the first one.
	stages := []string{"none", "prod", "preprod", "prod2", "test", "latest", "a.b"}
	w := agenttest.Cluster(t, len(stages), func(i int, cfg *agent.Config) {
		cfg.Cluster.Swim.Name = stages[i]
		if i > 0 {
			cfg.Cluster.Tags = map[string]string{"stage": stages[i]}
		}
	})
	c := serveInBubble(t, w.Agents[0])
	selected := func(method, target string) string { return namesIn(t, c.send(method, target).body) }
	for expression, want := range map[string]string{
		"prod":          "prod",
		"prod|test":     "prod test",
		"(prod|test)":   "prod test",
		"^prod$":        "prod",
		"^prod":         "prod",
		"^prod$|^test$": "prod test",
		"(?i)PROD|TEST": "prod test",
		".*prod.*":      "preprod prod prod2",
		`\Qa.b`:         "a.b",
		`\Qa.\E.`:       "a.b",
		"^$":            "none",
		".*":            "a.b latest none preprod prod prod2 test",
	} {
		filter := "tag=" + url.QueryEscape("stage="+expression)
		testutil.Want(t, "query for "+expression, selected("POST", "/v1/queries/who?ack&"+filter), want)
		testutil.Want(t, "list for "+expression, selected("GET", "/v1/members?"+filter), want)
	}
	testutil.Want(t, "list by name", selected("GET", "/v1/members?name=prod|test"), "prod test")
}

// namesIn returns the sorted names in a list of members or of acks.
func namesIn(t *testing.T, text string) string {
	t.Helper()
	var list struct {
		Members []struct{ Name string }
		Acks    []string
		Detail  string // of an error
	}
	if err := json.Unmarshal([]byte(text), &list); err != nil || list.Detail != "" {
		t.Fatalf("got %s", text)
	}
	names := list.Acks
	for _, m := range list.Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestFlagDoesNotLetAFilterMatchOneLine(t *testing.T) {
	base := serve(t, newFake(web1, newMember("web2", eventbus.StatusAlive, "note", "a\nb")))
	_, text := request(t, "GET", base+"/v1/members?tag=note=(?m)a$", "")
	testutil.Want(t, "members", namesIn(t, text), "")
}

func TestEmptyOrInvalidFilterIsRejected(t *testing.T) {
	base := serve(t, newFake(web1, web2))
	const noValue = `the filter for the tag \"role\" is empty: use .* for all members, or ^$ for`
	for target, want := range map[string]string{
		"POST /v1/queries/x?tag=role=":       noValue,
		"GET /v1/members?tag=role=":          noValue,
		"GET /v1/targets?port=1&tag=role=":   noValue,
		"POST /v1/queries/x?tag=":            "want KEY=EXPRESSION",
		"POST /v1/queries/x?tag=role=a)|(b":  "unexpected ): `a)|(b`",
		"POST /v1/queries/x?node=":           "parameter node is empty",
		"POST /v1/queries/x?node=web1&node=": "parameter node is empty",
		"GET /v1/members?name=":              "parameter name is empty",
		"GET /v1/members?status=":            "parameter status is empty",
		"GET /v1/members?near=&limit=1":      "parameter near is empty",
		"GET /v1/targets?port=1&name=":       "parameter name is empty",
		"GET /v1/targets?port=1&status=":     "parameter status is empty",
		"GET /v1/targets?port=1&service=":    "parameter service is empty",
		"GET /v1/events?member=":             "parameter member is empty",
		"GET /v1/events?filter=":             "parameter filter is empty",
		"HEAD /v1/stream?filter=":            "",
		"GET /v1/rtt?from=&to=web2":          "parameter from is empty",
		"GET /v1/rtt?from=web2&to=":          "parameter to is empty",
		"POST /v1/doctor?member=":            "parameter member is empty",
	} {
		method, path, _ := strings.Cut(target, " ")
		response, text := request(t, method, base+path, "", asOperator)
		if response.StatusCode != http.StatusBadRequest || !strings.Contains(text, want) {
			t.Errorf("%s: got status %d and %s, want 400 and %s", target, response.StatusCode, text, want)
		}
	}
}
