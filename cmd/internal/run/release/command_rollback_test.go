package release

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestMaintenanceNeitherMakesNorHidesAnOutage(t *testing.T) {
	type site struct {
		healths  []Health
		isOutage bool
	}
	sites := []site{{nil, false}, {[]Health{Down}, true}, {[]Health{Down, Down}, true}}
	for _, other := range []Health{Serving, Checking, Installing, Held, Drained} {
		sites = append(sites,
			site{[]Health{other}, false},
			site{[]Health{other, Down}, false},
			site{[]Health{other, Down, Down}, other != Serving})
	}
	for _, s := range sites {
		for maintained := range 5 {
			healths := slices.Concat(s.healths, slices.Repeat([]Health{Maintenance}, maintained))
			var statuses []*Status
			for _, h := range healths {
				statuses = append(statuses, &Status{Health: h})
			}
			want(t, fmt.Sprint("an outage with ", healths), newRollback(statuses).isOutage, s.isOutage)
		}
	}
}

func TestOnlyAnOutageCommitsAtTheFirstPassedCheck(t *testing.T) {
	for _, isOutage := range []bool{true, false} {
		for maintained := range 4 {
			y := &incident{history: &history{site: newSite(1, 2+maintained)}}
			y.run(sec)
			y.play("old")
			y.play("new")
			for _, h := range y.hosts[:maintained] {
				h.maintenance = true
			}
			y.run(steadyTime)
			if isOutage {
				y.outage()
			}
			c := y.start("old")
			what := fmt.Sprintf("outage %v, %d servers in maintenance: ", isOutage, maintained)
			want(t, what+"committed", y.runUntil(time.Hour, func() bool { return !c.committedAt.IsZero() }), true)
			want(t, what+"the commit precedes the first ok", !c.history.wasOK, isOutage)
			want(t, what+"the exit status", y.finish(c), ExitOK)
		}
	}
}
