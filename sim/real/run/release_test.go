//go:build real

package run

import (
	"fmt"
	"os"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// newReleaseSite starts n servers in a network namespace of their own. If they have a handler, it
// creates the file NAME.VERSION, and v1 is released.
func newReleaseSite(b *testing.B, n int, hasHandler bool) *site {
	s, host := newSite(b, process.NewCluster(b)), process.NewHost(b)
	for i := range n {
		name := fmt.Sprint("web", i+1)
		flags := []string{"-encrypt=MDEyMzQ1Njc4OWFiY2RlZg==", "-check-interval=5s"}
		if hasHandler {
			flags = append(flags, "-release-file="+s.path(name+".json"),
				"-event-handler=release:http=read -r version; : >"+s.path(name)+".$version")
		}
		s.addServer(name, flags...).Wrapper = host.Wrapper()
	}
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.awaitServing(n)
	if hasHandler {
		s.releaseVersion("-batch=100% -min-up=0 -drain=1ms -healthy-for=0 v1")
	}
	return s
}

func (s *site) awaitServing(n int) {
	s.t.Helper()
	s.await(fmt.Sprint(n, " servers are up"), func() bool {
		return len(args(s.Agents[0].MustRun(s.t, "members", "-status=alive", "-tag=port_http=80", "-columns=name"))) == n
	})
}

func (s *site) releaseVersion(words string) {
	s.t.Helper()
	s.Agents[0].MustRun(s.t, "release", append([]string{"-service=http", "-identity=" + s.path(".ssh/id_ed25519")}, args(words)...)...)
}

// sentBytes returns the traffic of a site from newReleaseSite so far, with all headers.
func (s *site) sentBytes() int {
	devices, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", s.Agents[0].PID()))
	testutil.Require(s.t, err)
	n, err := process.ProcField(string(devices), "lo:")
	testutil.Require(s.t, err)
	return n
}

func reportWithLimit(b *testing.B, value, limit float64, unit string) {
	b.Helper()
	b.ReportMetric(value, unit)
	if value > limit {
		b.Errorf("got %.2f %s, want at most %g", value, unit, limit)
	}
}

// BenchmarkReleaseOverhead measures the time of the whole command beyond -drain and -healthy-for.
func BenchmarkReleaseOverhead(b *testing.B) {
	const servers, waitSeconds = 5, 2
	s := newReleaseSite(b, servers, true)
	for b.Loop() {
		s.releaseVersion("-drain=1s -healthy-for=1s v2")
	}
	reportWithLimit(b, b.Elapsed().Seconds()/float64(b.N*servers)-waitSeconds, 2, "s/server")
}

// BenchmarkReleaseCatchUp measures the longest time from the start of an agent that has missed a
// release to its script.
func BenchmarkReleaseCatchUp(b *testing.B) {
	s := newReleaseSite(b, 3, true)
	away := s.Agents[2]
	var slowest time.Duration
	for i := 2; b.Loop(); i++ {
		away.MustRun(b, "leave")
		_, err := away.Wait(process.Timeout)
		testutil.Require(b, err)
		version := fmt.Sprint("v", i)
		s.releaseVersion("-drain=1ms -healthy-for=0 " + version)
		start := time.Now()
		s.Join(away)
		s.await("the script runs", func() bool {
			_, err := os.Stat(s.path(away.Node + "." + version))
			return err == nil
		})
		slowest = max(slowest, time.Since(start))
		s.awaitTags(away.Node, "port_http=80", "release_http="+version)
	}
	reportWithLimit(b, slowest.Seconds(), 5, "s-to-script")
}

// BenchmarkReleaseIdleTraffic compares servers that have a release with servers without a handler.
func BenchmarkReleaseIdleTraffic(b *testing.B) {
	const servers = 50
	without, with := newReleaseSite(b, servers, false), newReleaseSite(b, servers, true)
	time.Sleep(30 * time.Second) // for the gossip about joins and tags
	withoutBefore, withBefore := without.sentBytes(), with.sentBytes()
	for b.Loop() {
		time.Sleep(time.Minute)
	}
	rate := func(bytes int) float64 { return float64(bytes) / servers / b.Elapsed().Seconds() }
	base := rate(without.sentBytes() - withoutBefore)
	b.ReportMetric(base, "B/s-without")
	reportWithLimit(b, rate(with.sentBytes()-withBefore)-base, 100, "B/s-more")
}
