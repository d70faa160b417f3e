package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/eventbus"
)

// samples returns the lines of a metric, without its name and its value 1.
func samples(text, metric string) (labels []string) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, metric+"{"); ok {
			labels = append(labels, strings.TrimSuffix(rest, "} 1\n"))
		}
	}
	return labels
}

func TestMetricsNameMembersThatHaveDeparted(t *testing.T) {
	const alive, failed, left = eventbus.StatusAlive, eventbus.StatusFailed, eventbus.StatusLeft
	self := newMember("a", alive)
	f := newFake(self)
	url := serve(t, f)
	for _, step := range []struct {
		what   string
		member *eventbus.Member
		want   string
	}{
		{"alive", newMember("b", alive), ""},
		{"shut down", newMember("b", left, "role", "web"), `member="b",status="left",role="web"`},
		{"back", newMember("b", alive), ""},
		{"crashed", newMember("b", failed), `member="b",status="failed",role=""`},
		{"force-leave", newMember("b", left), ""},
		{"changed after force-leave", newMember("b", left, "v", "2"), ""},
		{"back", newMember("b", alive), ""},
		{"shut down again", newMember("b", left), `member="b",status="left",role=""`},
		{"drained", newMember("b", left, "down_http", "80", "drain_http", ""), ""},
		{"partly drained", newMember("b", left, "down_http", "80", "drain_http", "", "port_db", "1"), `member="b",status="left",role=""`},
		{"in a deploy", newMember("b", left, "down_http", "80", "deploying_http", "deploy"), `member="b",status="left",role=""`},
		{"pruned", newMember("c", alive), ""},
	} {
		f.set(self, step.member)
		_, text := request(t, "GET", url+"/metrics", "")
		if got := strings.Join(samples(text, "serf_member_departed"), "\n"); got != step.want {
			t.Errorf("%s: got %q, want %q", step.what, got, step.want)
		}
	}
	f.set(self, newMember("b\xfe", failed), newMember("b\xff", failed))
	if _, text := request(t, "GET", url+"/metrics", ""); len(samples(text, "serf_member_departed")) != 1 {
		t.Errorf("got %q, want one series for names that differ in invalid bytes", samples(text, "serf_member_departed"))
	}
}

func TestMetricsNameTheFirstAliveMember(t *testing.T) {
	const alive = eventbus.StatusAlive
	self := newMember("m", alive)
	f := newFake(self)
	url := serve(t, f)
	for _, tt := range []struct {
		members []*eventbus.Member
		want    string
	}{
		{[]*eventbus.Member{self, newMember("z", alive)}, `member="m"`},
		{[]*eventbus.Member{newMember("a", eventbus.StatusFailed), newMember("b", eventbus.StatusLeft),
			newMember("c", eventbus.StatusLeaving), newMember("d", alive), self}, `member="d"`},
		{[]*eventbus.Member{newMember("\"\n\xff", alive), self}, `member="\"\n` + "\ufffd\""},
		{[]*eventbus.Member{newMember("m", eventbus.StatusLeft)}, ""},
	} {
		f.set(tt.members...)
		_, text := request(t, "GET", url+"/metrics", "")
		if got := strings.Join(samples(text, "serf_first_member"), "\n"); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestLargeClusterNamesAllFailedMembersInFewSeries(t *testing.T) {
	const members, failed = 5000, 100
	var entries []*entry
	for i := range members {
		status := eventbus.StatusAlive
		if i < failed {
			status = eventbus.StatusFailed
		}
		entries = append(entries, &entry{member: newMember(fmt.Sprint("host", i), status)})
	}
	namedBy := func(self *entry) []string {
		var e Exposition
		departedMetrics(&e, self.member.Name, entries)
		return samples(string(e.text), "serf_member_departed")
	}
	named := make(map[string]bool)
	for _, self := range entries[failed : failed+200] {
		list := namedBy(self)
		if total := len(list) * (members - failed); total > departedSeriesMax || !slices.Equal(list, namedBy(self)) {
			t.Fatalf("got %d series in all agents, want %d at most, and the same in each scrape", total, departedSeriesMax)
		}
		for _, labels := range list {
			named[labels] = true
		}
	}
	if len(named) != failed {
		t.Errorf("200 agents name %d members, want %d", len(named), failed)
	}
}

func TestMetricsHaveTheReleaseOfEachService(t *testing.T) {
	self := newMember("a", eventbus.StatusAlive, "role", "web", "release", "v2", "port_http", "80", "down_for", "repair",
		"down_api", "81", "deploying_api", "deploy", "down_db", "82", "drain_db", "disk")
	_, text := request(t, "GET", serve(t, newFake(self, newMember("b", eventbus.StatusAlive, "port_ssh", "22")))+"/metrics", "")
	want := []string{`service="api",role="web",release="v2"`, `service="http",role="web",release="v2"`}
	if got := samples(text, "serf_service_info"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMetricsPreferTheReleaseOfTheService(t *testing.T) {
	self := newMember("a", eventbus.StatusAlive, "release", "v1", "release_http", "v2", "port_http", "80", "port_api", "81")
	_, text := request(t, "GET", serve(t, newFake(self))+"/metrics", "")
	want := []string{`service="api",role="",release="v1"`, `service="http",role="",release="v2"`}
	if got := samples(text, "serf_service_info"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
