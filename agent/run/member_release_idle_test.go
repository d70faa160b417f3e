package run

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
)

func TestServerWithoutAReleaseHandlerSendsNothing(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		var requests atomic.Int64
		peer := w.hosts[1]
		peer.network.Serve(func(ctx context.Context, r runlink.Request) []byte {
			requests.Add(1)
			return encode(peer.reply(ctx, r))
		})
		server := serveReleases(w.hosts[0], filepath.Join(w.t.TempDir(), "0.json"))
		serveReleases(peer, filepath.Join(w.t.TempDir(), "1.json"), "http")
		w.Pass(2 * time.Minute)
		wantValue(w.t, "the number of requests", requests.Load(), 0)
		w.change(func() { wantValue(w.t, "the announcement", server.announced, release.Announcement{}) })

		server.services = []string{"http"}
		server.releases.Load().Reload()
		w.Pass(time.Minute)
		wantValue(w.t, "whether it asks once it has a handler", requests.Load() > 0, true)
		w.Crash(0)
		w.Crash(1)
		time.Sleep(2 * questionTimeout)
	})
}
