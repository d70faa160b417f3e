package prune

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestKeysAreListedAgainOnlyAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, stats := filepath.Join(t.TempDir(), "new", "cache"), map[string]string{"encrypted": "true"}
		var listErr error
		listings := 0
		listKeys := func(context.Context) (rpc.KeyResult, error) {
			listings++
			return rpc.KeyResult{Failed: []string{"web3"}, Left: []string{"w2"}}, listErr
		}
		for _, step := range []struct {
			name     string
			change   func()
			listings int // in two runs
		}{
			{"first run", func() {}, 1},
			{"59 minutes later", func() { time.Sleep(59 * time.Minute) }, 0},
			{"an hour later", func() { time.Sleep(time.Minute) }, 1},
			{"member joins", func() { stats["member_time"] = "2" }, 1},
			{"failed member returns", func() { stats["failed"] = "0" }, 1},
			{"new member is silent", func() { stats["members"], listErr = "3", errors.New("silent") }, 2},
			{"member responds", func() { listErr = nil }, 1},
			{"damaged file", func() { testutil.WriteFile(t, path, "{") }, 1},
			{"unwritable file", func() { path = filepath.Join(path, "below a file") }, 2},
			{"no file", func() { path = "" }, 2},
		} {
			step.change()
			listings = 0
			for range 2 {
				names, err := DepartedElsewhere(t.Context(), listKeys, stats, path)
				testutil.WantList(t, step.name, names, "web3", "w2")
				testutil.Want(t, step.name+": error", err, listErr)
			}
			testutil.Want(t, step.name+": listings", listings, step.listings)
		}
		stats["encrypted"] = "false"
		names, err := DepartedElsewhere(t.Context(), listKeys, stats, path)
		testutil.Require(t, err)
		testutil.WantList(t, "without encryption", names)
	})
}
