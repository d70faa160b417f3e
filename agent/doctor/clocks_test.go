package doctor

import (
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestEachMemberIsReportedWithItsOwnClockOffset(t *testing.T) {
	c := conclusion{evidence: new(evidence)}
	for i, offset := range []time.Duration{-8 * time.Hour, -5 * time.Hour, -5*time.Hour + time.Millisecond, time.Second} {
		p := new(peer)
		p.name, p.clockOffset = string(rune('a'+i)), offset
		c.members = append(c.members, p)
	}
	c.clocks()
	got := make(map[string]string)
	for _, check := range c.checks {
		got[check.Member], _, _ = strings.Cut(check.Text, ";")
	}
	const pair = "2 members (b, c): the clock differs from this host's by 5h0m0s"
	testutil.WantEqual(t, "texts", got, map[string]string{
		"a": "a: the clock differs from this host's by 8h0m0s", "b": pair, "c": pair,
	})
}
