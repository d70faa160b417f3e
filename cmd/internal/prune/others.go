package prune

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"serf/agent/rpc"
	"serf/agent/shared/file"
)

const (
	// cacheAgeMax limits the delay after a change that the stats of the agent do not show.
	cacheAgeMax = time.Hour
	// cacheBytesMax allows 5,000 names of 200 bytes.
	cacheBytesMax = 1 << 20
)

// cache has the result of the last key listing.
type cache struct {
	Time time.Time
	// Membership has stats of the agent that change when a member joins, departs or is pruned.
	Membership [4]string
	Failed     []string // or left
}

// DepartedElsewhere returns the members that any agent has as failed or left. A host that was off
// during a prune can keep the pruned member as a private one, which blocks each key rotation. The
// function therefore lists the keys, as a rotation does. stats is the group "serf" of the agent's
// stats.
//
// Each agent logs a listing, and cron prunes in each minute. The result is therefore kept at
// cachePath, unless that is "", until the members change. If the listing fails, the function
// returns its error together with the names that it has, and the next run lists the keys again.
func DepartedElsewhere(
	ctx context.Context, listKeys func(context.Context) (rpc.KeyResult, error),
	stats map[string]string, cachePath string,
) ([]string, error) {
	if stats["encrypted"] != "true" {
		return nil, nil
	}
	membership := [...]string{stats["member_time"], stats["members"], stats["failed"], stats["left"]}
	c := readCache(cachePath)
	if c.Membership == membership && time.Since(c.Time).Abs() < cacheAgeMax {
		return c.Failed, nil
	}
	keys, err := listKeys(ctx)
	departed := slices.Concat(keys.Failed, keys.Left)
	// After an error, the member that has not responded may be the one that was off.
	if err == nil && cachePath != "" {
		cache{time.Now(), membership, departed}.write(cachePath)
	}
	return departed, err
}

// readCache returns the zero value if the file is missing or damaged.
func readCache(path string) (c cache) {
	content, err := file.Read(path, cacheBytesMax)
	if err != nil || json.Unmarshal(content, &c) != nil {
		return cache{}
	}
	return c
}

func (c cache) write(path string) {
	content, _ := json.Marshal(c)
	_ = os.MkdirAll(filepath.Dir(path), 0o700)
	_ = os.Remove(path) // a link is not followed
	_ = file.Create(path, content)
}
