package keyring

import (
	"strconv"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

func plan(member, what, key string, ltime uint64) Plan {
	return Plan{
		Key: []byte(key), Plan: what,
		Member: member, IsLocal: member == "local", LTime: ltime, Expires: time.Unix(10, 0),
	}
}

func TestOppositePlanHasARival(t *testing.T) {
	const use, remove, none = eventbus.QueryUseKey, eventbus.QueryRemoveKey, eventbus.KeyPlanNone
	var many []Plan
	for i := range 2 * plansMax {
		many = append(many, plan(strconv.Itoa(i), none, "", 1))
	}
	for name, tt := range map[string]struct {
		earlier []Plan
		now     int64
		want    string
	}{
		"opposite":          {[]Plan{plan("a", use, "k", 1)}, 9, "a"},
		"expired":           {[]Plan{plan("a", use, "k", 1)}, 10, ""},
		"same change":       {[]Plan{plan("a", remove, "k", 1)}, 0, ""},
		"another key":       {[]Plan{plan("a", use, "j", 1)}, 0, ""},
		"same member":       {[]Plan{plan("b", use, "k", 1)}, 0, ""},
		"withdrawn":         {[]Plan{plan("a", use, "k", 1), plan("a", none, "k", 2)}, 0, ""},
		"after its end":     {[]Plan{plan("a", none, "k", 2), plan("a", use, "k", 1)}, 0, ""},
		"after an old end":  {[]Plan{plan("a", use, "k", 2), plan("a", none, "k", 1)}, 0, "a"},
		"rejected":          {[]Plan{plan("c", remove, "k", 1), plan("a", use, "k", 1)}, 0, ""},
		"late, among many":  {append(many[:len(many):len(many)], plan("0", use, "k", 2)), 0, "0"},
		"local, among many": {append(many, plan("local", use, "k", 1)), 0, "local"},
	} {
		var plans Plans
		for _, p := range tt.earlier {
			plans.Note(time.Unix(0, 0), p)
		}
		if got := plans.Note(time.Unix(tt.now, 0), plan("b", remove, "k", 5)); got != tt.want || len(plans.byMember) > plansMax+1 {
			t.Errorf("%s: got the rival %q and %d plans, want %q", name, got, len(plans.byMember), tt.want)
		}
	}
}

func TestOnlyUseAndRemovalOpposeEachOther(t *testing.T) {
	kinds := []string{eventbus.QueryUseKey, eventbus.QueryRemoveKey, eventbus.KeyPlanNone}
	for i, first := range kinds {
		for k, second := range kinds {
			var ps Plans
			for _, member := range []string{"b", "c", "a"} {
				p := plan(member, first, "key", 1)
				ps.Note(time.Time{}, p)
				clear(p.Key)
			}
			testutil.Want(t, first+" and "+second, ps.Note(time.Time{}, plan("d", second, "key", 1)), map[bool]string{true: "c"}[i+k == 1])
		}
	}
}
