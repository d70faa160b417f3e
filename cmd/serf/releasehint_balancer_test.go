package main

import (
	"strings"
	"testing"

	"serf/agent/run"
)

func TestHintRepairsOnlyABrokenBalancer(t *testing.T) {
	const lastServer, exited = "web.conf has no other working server outside this batch", "the serf render of web.conf has exited"
	for _, c := range []struct {
		batch  int
		causes []string
		want   string
	}{
		{2, []string{lastServer, lastServer}, "lower -batch"},
		{1, []string{lastServer}, "add a server"},
		{2, []string{lastServer, exited}, "repair that load balancer"},
	} {
		a := releaseAdvice{releaseCall: new(releaseCall)}
		a.request.Service, a.request.Batch = "http", c.batch
		for _, cause := range c.causes {
			a.results = append(a.results, run.Result{Detail: cause, Cause: run.Cause{Balancer: true}})
		}
		if got := a.balancer(); !strings.HasPrefix(got, c.want) {
			t.Errorf("the hint for %q with -batch=%d is %q, want %q", c.causes, c.batch, got, c.want)
		}
	}
}
