package main

import (
	"fmt"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestPercentageOfABatchCountsAvailableMembers(t *testing.T) {
	up := map[string]string{"port_http": "80"}
	kinds := map[string]rpc.Member{
		"up":          {Status: "alive", Tags: up},
		"down":        {Status: "alive", Tags: map[string]string{"down_http": "80"}},
		"maintenance": {Status: "alive", Tags: map[string]string{"down_http": "80", "drain_http": "disk"}},
		"idle-drain":  {Status: "alive", Tags: map[string]string{"port_http": "80", "drain_http": "disk"}},
		"other-drain": {Status: "alive", Tags: map[string]string{"port_http": "80", "down_api": "81", "drain_api": "disk"}},
		"failed":      {Status: "failed", Tags: up},
		"leaving":     {Status: "leaving", Tags: up},
		"left":        {Status: "left", Tags: up},
	}
	percent := func(n int) batchLimit { return batchLimit{n: n, isPercent: true} }
	for _, c := range []struct {
		limit        batchLimit
		kinds        string // four members of each
		run, release int
	}{
		{percent(50), "up up", 4, 4},
		{percent(50), "up failed", 2, 2},
		{percent(50), "up leaving left", 2, 2},
		{percent(50), "up maintenance", 2, 2},
		{percent(50), "up down idle-drain other-drain", 8, 8},
		{percent(99), "up failed", 3, 3},
		{percent(1), "up", 1, 1},
		{percent(50), "failed", 1, 1},
		{percent(100), "up failed maintenance", 12, 12},
		{batchLimit{n: 6}, "up failed", 6, 6},
		{batchLimit{}, "up", 0, 1},
	} {
		servers := make(serverList)
		for i, kind := range strings.Fields(strings.Repeat(c.kinds+" ", 4)) {
			name := fmt.Sprint("web", i)
			servers[name] = kinds[kind]
		}
		what := fmt.Sprintf("%+v of %q", c.limit, c.kinds)
		testutil.Want(t, what+" in a run", c.limit.ofRun(servers, "http"), c.run)
		testutil.Want(t, what+" in a release", c.limit.ofRelease(servers, "http"), c.release)
	}
}
