package releasemember_test

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestEachServiceHasItsOwnHandlerAndState(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		s.Release("v1").RunWith(0)
		for _, step := range []struct{ services, want []string }{
			{[]string{"api", "http", "web"}, []string{"api=", "http=v1", "web="}},
			{[]string{"api"}, []string{"api="}},
			{[]string{"http", "web"}, []string{"http=v1", "web="}},
		} {
			s.Servers[0].Services = step.services
			s.Hosts[0].Releases.Reload()
			var got []string
			for _, status := range s.Hosts[0].Releases.Statuses() {
				got = append(got, status.Service+"="+status.Version)
			}
			testutil.WantEqual(s.T, "the versions", got, step.want)
		}
	})
}

func TestServerWithoutAReleaseHandlerSendsNothing(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		var requests atomic.Int64
		peer := w.Hosts[1]
		peer.Network.Serve(func(ctx context.Context, r runlink.Request) []byte {
			requests.Add(1)
			return wire.Encode(peer.Reply(ctx, r))
		})
		server := runtest.ServeReleases(w.Hosts[0], filepath.Join(w.T.TempDir(), "0.json"))
		runtest.ServeReleases(peer, filepath.Join(w.T.TempDir(), "1.json"), "http")
		w.Pass(2 * time.Minute)
		testutil.WantEqual(w.T, "the number of requests", requests.Load(), 0)
		w.Change(func() { testutil.WantEqual(w.T, "the announcement", server.Announced, release.Announcement{}) })

		server.Services = []string{"http"}
		server.Releases.Reload()
		w.Pass(time.Minute)
		testutil.WantEqual(w.T, "whether it asks once it has a handler", requests.Load() > 0, true)
		w.Crash(0)
		w.Crash(1)
		time.Sleep(2 * wire.QuestionTimeout)
	})
}

func TestServerWithoutAFileIsListedAsUnsupported(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Servers[1].Path = ""
		s.RestartServer(1)
		s.Pass(2 * time.Second)
		servers := s.Overview().Servers
		testutil.WantEqual(s.T, "n1", servers[1], wire.ReleaseStatus{Member: "n1", Service: "http", State: "unsupported", Error: releasemember.DetailNoReleaseFile, NoReleases: true})
	})
}
