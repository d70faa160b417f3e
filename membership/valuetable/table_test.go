package valuetable

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// host is a table with a model: the writes that it has seen, directly or through others.
type host struct {
	table Table
	seen  map[int]bool
}

type write struct {
	name, text string
	before     map[int]bool // what its writer had seen
}

// trial makes random writes, merges, restores from backups and disk losses on hosts with wrong
// clocks. Host 0 is cut off for a long time. It returns the number of lost values.
func trial(t *testing.T, seed uint64, names, steps int) (lost int, floor bool) {
	rng := rand.New(rand.NewPCG(seed, 0))
	hosts, backups := make([]host, 5), make([]host, 5)
	skews := []time.Duration{0, 0, -time.Hour, 70 * 8760 * time.Hour, -56 * 8760 * time.Hour}
	rng.Shuffle(len(skews), func(i, j int) { skews[i], skews[j] = skews[j], skews[i] })
	union := func(a, b host) host {
		x, y := exchange(t, Replica{}.With(a.table), Replica{}.With(b.table))
		if want := Merge(a.table, b.table); !x.Table.Equal(want) || !y.Table.Equal(want) {
			t.Fatalf("seed %d: an exchange differs from a merge", seed)
		}
		h := host{x.Table, map[int]bool{}}
		maps.Copy(h.seen, a.seen)
		maps.Copy(h.seen, b.seen)
		return h
	}
	var writes []write
	now, cutFrom := time.Unix(1_800_000_000, 0), rng.IntN(steps)
	for step := range steps {
		now = now.Add(time.Duration(rng.IntN(2)) * time.Second)
		i, j := rng.IntN(5), rng.IntN(5)
		switch n := rng.IntN(1000); {
		case n < 600:
			w := write{fmt.Sprint("n", rng.IntN(names)), fmt.Sprint(len(writes)), hosts[i].seen}
			if rng.IntN(5) < 2 || names > DeletedMax && rng.IntN(5) < 4 {
				w.text = ""
			}
			next, err := hosts[i].table.Write(map[string]string{w.name: w.text}, fmt.Sprint(i), "", now.Add(skews[i]))
			if err != nil {
				t.Fatal(err)
			}
			hosts[i] = host{next, union(host{seen: w.before}, host{seen: map[int]bool{len(writes): true}}).seen}
			writes = append(writes, w)
		case n < 990 && (step < cutFrom || i*j != 0):
			if a, b := hosts[i].table, hosts[j].table; !Merge(a, b).Equal(Merge(b, a)) || !Merge(a, a).Equal(a) {
				t.Fatalf("seed %d: the merge depends on its order", seed)
			}
			hosts[i] = union(hosts[i], hosts[j])
		case n >= 990 && n < 995:
			backups[i] = hosts[i]
		case n >= 995:
			hosts[i] = backups[i] // or a new disk
		}
	}
	hosts = append(hosts, backups...) // old disks return, too
	for range 2 {
		for _, i := range rng.Perm(len(hosts)) {
			hosts[0] = union(hosts[0], hosts[i])
			hosts[i] = hosts[0]
		}
	}
	end, latest := hosts[0], map[string][]string{}
	for _, h := range hosts {
		if !h.table.Equal(end.table) {
			t.Fatalf("seed %d: the hosts differ", seed)
		}
	}
	for id, w := range writes {
		isReplaced := !end.seen[id]
		for later := id + 1; later < len(writes) && !isReplaced; later++ {
			isReplaced = end.seen[later] && writes[later].name == w.name && writes[later].before[id]
		}
		if !isReplaced {
			latest[w.name] = append(latest[w.name], w.text)
		}
	}
	for name, texts := range latest {
		switch got := end.table.Entries[name].Text; {
		case strings.Contains("|"+strings.Join(texts, "|")+"|", "|"+got+"|"):
		case got != "":
			t.Fatalf("seed %d: %s is %q, which a later write has replaced; want one of %q", seed, name, got, texts)
		default:
			lost++
			// Only a value that a host had not seen when it deleted over DeletedMax other names.
			var id int
			fmt.Sscan(texts[0], &id)
			unseen := 0
			for other, w := range writes {
				if w.text == "" && !w.before[id] && !writes[id].before[other] {
					unseen++
				}
			}
			if unseen <= DeletedMax {
				t.Fatalf("seed %d: %s is lost after only %d concurrent deletions", seed, name, unseen)
			}
		}
	}
	return lost, end.table.Floor > 0
}

func TestHostsAgreeOnALatestWrite(t *testing.T) {
	for seed := range uint64(150) {
		if lost, _ := trial(t, seed, 4, 120); lost > 0 {
			t.Fatalf("seed %d: %d values are lost", seed, lost)
		}
	}
}

func TestDroppedDeletionsReviveNoValue(t *testing.T) {
	floors, losses := 0, 0
	for seed := range uint64(2) {
		lost, floor := trial(t, seed, 700, 1800)
		losses += min(lost, 1)
		if floor {
			floors++
		}
	}
	t.Logf("%d trials have dropped deletions; %d have lost a value of a cut-off host", floors, losses)
	if floors == 0 {
		t.Error("no trial has dropped a deletion")
	}
}

func TestLimitIsFreedByADeletion(t *testing.T) {
	var table Table
	now := time.Unix(1_800_000_000, 0)
	for i := range 600 {
		next, err := table.Write(map[string]string{fmt.Sprint("n", i): "x"}, "a", "", now)
		if (err != nil) != (i >= ValuesMax) {
			t.Fatalf("value %d: %v", i, err)
		}
		if err != nil {
			if next, err = table.Write(map[string]string{fmt.Sprint("n", i-ValuesMax): "", fmt.Sprint("n", i): "x"}, "a", "", now); err != nil {
				t.Fatal(err)
			}
		}
		table = next
	}
	if len(table.Entries) != ValuesMax+DeletedMax {
		t.Errorf("%d entries", len(table.Entries))
	}
}
