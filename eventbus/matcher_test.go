package eventbus

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

type filterVector struct {
	Name     string
	Filters  []string
	Decoded  struct{ Match bool }
	NodeName string `json:"node_name"`
	Tags     map[string]string
}

func TestFilterVectors(t *testing.T) {
	var vs []filterVector
	testutil.ReadVectors(t, "filters.json", &vs)
	var m matcher
	for _, v := range vs {
		filters := make([][]byte, len(v.Filters))
		for i, f := range v.Filters {
			filters[i] = unhex(t, f)
		}
		for _, when := range []string{"first", "again"} {
			if got := matches(&m, filters, v.NodeName, v.Tags); got != v.Decoded.Match {
				t.Errorf("%s, %s: got %v, want %v", v.Name, when, got, v.Decoded.Match)
			}
		}
	}
}

func TestFilterEncoding(t *testing.T) {
	for _, c := range []struct {
		got  []byte
		want string
	}{
		{appendNodeFilter(nil, []string{"node-a", "node-b"}), "0092a66e6f64652d61a66e6f64652d62"},
		{appendNodeFilter(nil, nil), "0090"},
		{appendTagFilter(nil, "role", "^web"), "0182a445787072a45e776562a3546167a4726f6c65"},
	} {
		if got := fmt.Sprintf("%x", c.got); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

// The query would otherwise wait for responses that no member sends.
func TestInvalidPatternIsRejectedBeforeSending(t *testing.T) {
	q := newQueries(t)
	p := QueryParams{Name: "x", Tags: map[string]string{"role": "web("}}
	_, _, err := q.Start(start, &p, cluster(1), random())
	wantError(t, "Start", err, ErrPattern)
	if !strings.Contains(fmt.Sprint(err), "missing closing )") {
		t.Errorf("error %v does not give the reason", err)
	}
	if q.Time() != 1 || q.running.len() != 0 {
		t.Errorf("clock %d, %d running: a refused query changed the state", q.Time(), q.running.len())
	}
}

func TestExpressionsAreCompiledOnce(t *testing.T) {
	var x matcher
	first := x.get([]byte("^web"))
	if second := x.get([]byte("^web")); second != first {
		t.Error("the same expression was compiled twice")
	}
	pattern := []byte("^web")
	testutil.CheckAllocs(t, "known expression", 0, func() { x.get(pattern) })
}

func TestExpressionsAreBounded(t *testing.T) {
	var x matcher
	for i := range 3 * expressionsMax {
		x.get(fmt.Appendf(nil, "^web-%d$", i))
		x.get(fmt.Appendf(nil, "x{%d}", i%1000))
		sum := 0
		for _, e := range x.expressions { //order-free: a sum
			sum += e.cost
		}
		if len(x.expressions) > expressionsMax || len(x.expressions) != x.order.Len() || x.cost > programsMax || sum != x.cost {
			t.Fatalf("%d expressions of cost %d (counted %d)", len(x.expressions), sum, x.cost)
		}
	}
}

func TestExpensivePatternsAreRejected(t *testing.T) {
	for _, pattern := range []string{strings.Repeat(".{1000}", 20), strings.Repeat("a", patternBytesMax+1)} {
		var m matcher
		if _, err := m.selectTags(map[string]string{"t": pattern}, []string{"t"}); !errors.Is(err, ErrPattern) {
			t.Errorf("%.20q…: got %v, want %v", pattern, err, ErrPattern)
		}
		if matches(&m, [][]byte{appendTagFilter(nil, "t", pattern)}, "a", nil) {
			t.Errorf("%.20q… matched a member", pattern)
		}
	}
}

// Each expression alone is allowed, but all together are too expensive.
func TestMatchingWorkIsBounded(t *testing.T) {
	var m matcher
	tags := map[string]string{"t": strings.Repeat("a", 400)}
	filter := appendTagFilter(nil, "t", "(a{0,100}){2}")
	if !matches(&m, [][]byte{filter}, "a", tags) {
		t.Error("one expression did not match")
	}
	var many [][]byte
	for range 100 {
		many = append(many, filter)
	}
	if matches(&m, many, "a", tags) {
		t.Error("a hundred expressions were all matched")
	}
}

// costlyTags returns as many of the most expensive filters as fit into a query.
func costlyTags() map[string]string {
	tags := make(map[string]string)
	for c := 'a'; c <= 'h'; c++ {
		tags[string(c)] = "^|" + strings.Repeat(string(c)+"{999}", 4)
	}
	return tags
}

func TestFiltersAreCompiledOnceForAllMembers(t *testing.T) {
	allocations := func(members []*Member) float64 {
		return testing.AllocsPerRun(1, func() {
			ask(t, newQueries(t), QueryParams{Name: "q", Tags: costlyTags()}, members)
		})
	}
	if one, all := allocations(cluster(1)), allocations(cluster(1000)); all > one+100 {
		t.Errorf("%.0f allocations for 1000 members, %.0f for one", all, one)
	}
}

// All members have long, different tag values.
func TestMatchingOfAllMembersIsBounded(t *testing.T) {
	members := cluster(1000)
	for i, m := range members {
		m.Tags = map[string]string{"t": strings.Repeat("b", 400) + m.Name}
		if i == 0 {
			m.Tags["t"] = "b"
		}
	}
	var m matcher
	s, err := m.selectTags(map[string]string{"t": "^(a{0,100}){2}$"}, []string{"t"})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members {
		s.includes(m.Tags)
	}
	if most := matchStepsMax / 400 / 100; len(s.filters[0].matched) > most {
		t.Errorf("%d values were matched, want at most %d", len(s.filters[0].matched), most)
	}
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "q", Tags: map[string]string{"t": "^(a{0,100}){2}$|^b$"}}, members)
	handleReply(t, q, 0, id, members[0].Name, []byte("the only one that is selected"))
	if q.running.byID[id] == nil {
		t.Error("the query ended before its timeout although not all members were matched")
	}
}

func TestFiltersTooCostlyTogetherAreRejected(t *testing.T) {
	tags := costlyTags()
	tags["i"] = tags["h"] + "i"
	_, _, err := newQueries(t).Start(start, &QueryParams{Name: "q", Tags: tags}, cluster(3), random())
	wantError(t, "Start", err, ErrPattern)
	if !strings.Contains(fmt.Sprint(err), "in combination") {
		t.Errorf("error %v does not give the reason", err)
	}
}

func TestFilterMatchesLongValue(t *testing.T) {
	for pattern, value := range map[string]string{
		"^([a-z]+,){1,200}$": strings.Repeat("abcd,", 100),
		`\pL\pL`:             strings.Repeat("a", 500),
		"^.{1,1000}$":        strings.Repeat("a", 500),
	} {
		_, m := ask(t, newQueries(t), QueryParams{Name: "q", Tags: map[string]string{"hosts": pattern}}, nil)
		r, err := newQueries(t).ReceiveAfter(start, m, map[string]string{"hosts": value}, 0)
		if !r.Deliver || r.BadPattern != nil || err != nil {
			t.Errorf("%s: delivered %v, bad pattern %v, error %v", pattern, r.Deliver, r.BadPattern, err)
		}
	}
}

func TestFilterTooCostlyForValueIsReported(t *testing.T) {
	const pattern = "((a?){100}(b?){100}){7}"
	_, m := ask(t, newQueries(t), QueryParams{Name: "q", Tags: map[string]string{"t": pattern}}, nil)
	r, err := newQueries(t).ReceiveAfter(start, m, map[string]string{"t": strings.Repeat("a", 500)}, 0)
	if r.Deliver || err != nil || r.BadPattern == nil || r.BadPattern.Pattern != pattern ||
		!strings.Contains(r.BadPattern.Error(), "too expensive for a value of 500 bytes") {
		t.Errorf("delivered %v, bad pattern %v, error %v", r.Deliver, r.BadPattern, err)
	}
}

func TestTruncatedListOfNamesMatchesNoMember(t *testing.T) {
	filter := appendNodeFilter(nil, []string{"a", "other"})
	testutil.Want(t, "matches", matches(new(matcher), [][]byte{filter[:len(filter)-1]}, "a", nil), false)
}
