package doctor

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestOnlyTagsWithAPortAreReportedAsServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 2, new(atomic.Value))
		for _, c := range [][2]string{
			{"down_reason=none down_a= down_b=65536 down_=80 DOWN_c=80", ""},
			{"drain_timeout=30", ""},
			{"down_by=alice deploying_by=bob", ""},
			{"port_a=80 down_a=80", ""},
			{"port_b=eighty down_b=80", "warn service: n2: b went down .*"},
			{"down_c=80 drain_c=disk deploying_c=deploy", "warn service: no alive member offers c: .*\n" +
				"ok service: n2: c is drained by a run of deploy, .*\nok service: n2: c is drained \\(reason: disk\\); .*"},
		} {
			announce(t, c[0], agents[1])
			wantFindings(t, agents[0], Options{Member: "n2"}, "service", c[1])
		}
	})
}

func TestTagOfAUserThatComesAndGoesIsNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 2, new(atomic.Value))
		for range outagesMin {
			announce(t, "down_reason=none", agents[0])
			announce(t, "role=web", agents[0])
		}
		wantFindings(t, agents[0], Options{Quick: true}, "service", "")
	})
}

func TestMistypedPortDoesNotOfferAService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 3, new(atomic.Value))
		announce(t, maintained, agents[:2]...)
		announce(t, "port_http=80,443", agents[2])
		const want = "warn service: no alive member offers http: it is drained on .*"
		wantFindings(t, agents[0], Options{Quick: true}, "service", want)
	})
}
