package release

import "testing"

func TestOutlookSaysWhatServersWillDo(t *testing.T) {
	wanted := Status{Version: "v1", Installed: releaseOf(1).Stamp, Health: Serving}
	kept := Status{Version: "v2", Installed: releaseOf(2).Stamp, Health: Serving}
	with := func(s Status, change func(*Status)) Status { change(&s); return s }
	leased := with(kept, func(s *Status) { s.Leased, s.LeaseLeft = true, 40*sec })
	const returns = "in 40 s, a will start reverting to v1, one server at a time"
	for name, c := range map[string]struct {
		a, b         Status
		isIncomplete bool
		want         string
	}{
		"lease":             {a: leased, b: wanted, want: returns},
		"lapsed":            {a: with(leased, func(s *Status) { s.LeaseLeft = 0 }), b: wanted, want: "a will revert to v1 as soon as a turn is available"},
		"canary":            {a: kept, b: wanted, want: "it stays on a until the next release"},
		"all have it":       {a: leased, b: kept, want: "all servers have it, so it stays until the next release"},
		"a third is away":   {leased, kept, true, returns + "; it stays on b until the next release"},
		"wanted is down":    {a: leased, b: with(wanted, func(s *Status) { s.Health = Down }), want: "it keeps serving on a as long as v1" + detailFailing},
		"failed revert":     {a: leased, b: Status{Version: Unfinished, FailedVersion: "v1"}, want: "it keeps serving on a until v1 is installed on b, where its install failed"},
		"that host is gone": {a: with(leased, func(s *Status) { s.FailedOn = "c" }), b: wanted, want: "it keeps serving on a until v1 is installed on c, where its install failed"},
		"database is away":  {a: with(leased, func(s *Status) { s.Health, s.FailedOn = Down, "b" }), b: wanted, want: "it is down on a; wherever it works, it keeps serving until v1 is installed on b, where its install failed"},
		"a third reboots":   {a: leased, b: with(leased, func(s *Status) { s.Reserves = []string{"c"} }), want: "in 40 s, a, b will start reverting to v1, one server at a time"},
		"signer is removed": {a: with(leased, func(s *Status) { s.RecordError = "key" }), b: wanted, want: "a cannot revert to v1 while that version's signature is rejected there"},
		"disk is full":      {a: with(leased, func(s *Status) { s.StoreError = "full" }), b: wanted, want: "a cannot revert to v1 while release_file cannot be written there"},
		"maintenance":       {leased, with(leased, func(s *Status) { s.Health = Maintenance }), true, returns + "; b cannot revert to v1 during maintenance"},
		"turn is kept":      {a: leased, b: Status{Version: Unfinished, Marked: true, RecordError: "key"}, want: "it keeps serving on a as long as it is b's turn and that server rejects the signature of v1"},
		"b needs no return": {a: leased, b: with(wanted, func(s *Status) { s.RecordError = "key" }), want: returns},
		"all are wanted":    {a: wanted, b: wanted},
	} {
		expected := map[string]string{}
		if c.want != "" {
			expected["v2"] = "v2 is not committed: " + c.want + "."
		}
		want(t, name, Outlook(map[string]*Status{"a": &c.a, "b": &c.b}, releaseOf(1), !c.isIncomplete), expected)
	}
}
