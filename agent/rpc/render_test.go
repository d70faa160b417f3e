package rpc

import (
	"context"
	"fmt"
	"reflect"
	"testing"

	"serf/agent/auth"
	"serf/sim/testutil"
)

func TestReportOfRenderNamesItsSender(t *testing.T) {
	senders := make(chan RenderClient, 1)
	report := RenderReport{File: "/web", HasLists: true, Lists: map[string]RenderedList{"http": {Drained: []string{"a"}}, "api": {}}}
	take := func(_ context.Context, from RenderClient, r RenderReport) error {
		if !reflect.DeepEqual(r, report) {
			t.Errorf("got %+v, want %+v", r, report)
		}
		senders <- from
		return nil
	}
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{
		AuthKey: "operator", AuthOptional: true, Anonymous: auth.Read, Tokens: tokenWithRole(t, auth.Read), TakeRenderReport: take,
	})
	senderWith := func(token string) RenderClient {
		c, err := Dial(t.Context(), Options{Addr: addr, AuthKey: token, Timeout: hangTimeout})
		testutil.Require(t, err)
		defer c.Close()
		testutil.Require(t, c.SendRenderReport(t.Context(), report))
		return <-senders
	}
	testutil.Want(t, "an operator", senderWith("operator").IsOperator, true)
	testutil.Want(t, "a reader is an operator", senderWith(roleToken).IsOperator, false)
	testutil.Want(t, "a reader that connects again", senderWith(roleToken), senderWith(roleToken))
	testutil.Want(t, "two readers are equal", senderWith(roleToken) == senderWith(""), false)
}

// The token of CI has the role event, and so has every local user of the packaged service.
func TestOnlyTheRoleOperatorReportsAsOperator(t *testing.T) {
	for role := auth.Metrics; role <= auth.Operator; role++ {
		for token, cfg := range map[string]ServerConfig{
			"":        {AuthKey: "other", AuthOptional: true, Anonymous: role},
			roleToken: {Tokens: tokenWithRole(t, role)},
		} {
			senders := make(chan RenderClient, 1)
			cfg.TakeRenderReport = func(_ context.Context, from RenderClient, _ RenderReport) error {
				senders <- from
				return nil
			}
			_, addr := startServer(t, &fakeBackend{}, cfg)
			c, err := Dial(t.Context(), Options{Addr: addr, AuthKey: token, Timeout: hangTimeout})
			testutil.Require(t, err)
			err = c.SendRenderReport(t.Context(), RenderReport{File: "/web"})
			c.Close()
			client := fmt.Sprintf("the role %v with the token %q", role, token)
			testutil.Want(t, client+" may report", err == nil, role >= auth.Read)
			if err == nil {
				testutil.Want(t, client+" is an operator", (<-senders).IsOperator, role == auth.Operator)
			}
		}
	}
}
