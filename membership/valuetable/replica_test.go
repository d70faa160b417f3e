package valuetable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// exchangedBytes counts the messages of exchange.
var exchangedBytes int

// exchange lets a ask b, with encoded messages.
func exchange(t *testing.T, a, b Replica) (Replica, Replica) {
	pass := func(m Message) *Message {
		encoded := Encode(m)
		exchangedBytes += len(encoded)
		m, err := DecodeMessage(encoded)
		if err != nil {
			t.Fatal(err)
		}
		return &m
	}
	for q, n := new(a.Request("b", NoEntries)), 1; q != nil; n++ {
		if n > 5 {
			t.Fatal("a sixth request")
		}
		var reply Message
		b, reply = b.OnRequest(pass(*q))
		a, q = a.OnReply(q, pass(reply))
	}
	return a, b
}

// originOf returns the origin for keys of one letter each.
func originOf(keys string) Origin { return NewOrigin(slices.Collect(slices.Chunk([]byte(keys), 1))) }

// Each host makes its own first write before it meets another. Each write sets a host and its port.
func TestHostsAgreeAndChangesStayWhole(t *testing.T) {
	for seed := range uint64(300) {
		rng, now := rand.New(rand.NewPCG(seed, 1)), time.Unix(1_800_000_000, 0)
		hosts := slices.Repeat([]Replica{{Keys: originOf("k")}}, 8)
		write := func(i int, texts map[string]string) {
			var err error
			if hosts[i], err = hosts[i].Write(texts, fmt.Sprint(i), "root", now.Add(time.Duration(rng.IntN(3)-1)*time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		set := func(i, step int) {
			text := fmt.Sprint(i, "-", step)
			write(i, map[string]string{"host": text, "port": text})
		}
		for i := range hosts {
			set(i, -i)
		}
		for step := range 150 {
			i, j := rng.IntN(len(hosts)), rng.IntN(len(hosts))
			switch n := rng.IntN(100); {
			case n < 25:
				set(i, step)
			case n == 25 && i == 1 && hosts[i].Table.Floor == 0:
				texts := map[string]string{}
				for name := range DeletedMax + 1 {
					texts[fmt.Sprint("pr-", name)] = ""
				}
				write(i, texts)
			case i != j:
				hosts[i], hosts[j] = exchange(t, hosts[i], hosts[j])
			}
			for i, h := range hosts {
				e := h.Table.Entries
				if e["host"].Text != e["port"].Text {
					t.Fatalf("seed %d, step %d: host %d has %q and %q", seed, step, i, e["host"].Text, e["port"].Text)
				}
			}
		}
		for range 3 {
			for i := 1; i < len(hosts); i++ {
				hosts[i], hosts[0] = exchange(t, hosts[i], hosts[0])
			}
		}
		for i, h := range hosts {
			if !h.Table.Equal(hosts[0].Table) {
				t.Fatalf("seed %d: host %d differs from its cluster", seed, i)
			}
		}
	}
}

func TestChangeCostsItsOwnSize(t *testing.T) {
	texts, now := map[string]string{}, time.Unix(1_800_000_000, 0)
	for i := range ValuesMax {
		texts[fmt.Sprint("n", i)] = strings.Repeat("x", TextBytesMax)
	}
	old, _ := Table{Origin: originOf("k")}.Write(texts, "a", "root", now)
	next, _ := old.Write(map[string]string{"n0": "on"}, "a", "root", now.Add(time.Hour))
	other, _ := old.Write(map[string]string{"n1": "on"}, "b", "root", now.Add(time.Hour+time.Second))
	for _, pair := range [][2]Table{{old, next}, {next, old}, {next, other}, {other, next}, {other, Merge(next, other)}} {
		exchangedBytes = 0
		a, b := exchange(t, Replica{}.With(pair[0]), Replica{}.With(pair[1]))
		t.Logf("%d bytes for a table of %d", exchangedBytes, len(Encode(next)))
		if want := Merge(pair[0], pair[1]); !a.Table.Equal(want) || !b.Table.Equal(want) || exchangedBytes > 8000 {
			t.Error("the exchange is wrong or too long")
		}
	}
}

// Both hosts have just started with the key n. Each table has one name: the keys in its file.
func TestOnlyATableFromAnotherClusterYields(t *testing.T) {
	for _, c := range []struct{ what, a, b, want string }{
		{"a moved host", "s", "n", "n"},
		{"a key replaced by hand", "o", "on", "o on"},
		{"the first two hosts with that key", "o", "op", "o op"},
		{"two moved hosts", "s", "t", "s t"},
		{"a host that was down during a rotation", "o", "opn", "o opn"},
	} {
		start := func(keys string, clock int64) Replica {
			next, _ := Table{Origin: originOf(keys)}.Write(map[string]string{keys: "x"}, "a", "", time.Unix(clock, 0))
			return Replica{Keys: originOf("n")}.With(next).Settled()
		}
		for _, clock := range []int64{1, 100, 200} {
			a, b := exchange(t, start(c.a, clock), start(c.b, 100))
			d, e := exchange(t, start(c.b, 100), start(c.a, clock))
			for _, r := range []Replica{a, b, d, e} {
				if got := strings.Join(Changed(Table{}, r.Table), " "); got != c.want {
					t.Errorf("%s: got %q, want %q", c.what, got, c.want)
				}
			}
		}
	}
}

// The late host has kept the old key o for a while, and has a newer text from the excluded one.
func TestTableFromBeforeALockOutYields(t *testing.T) {
	write := func(r Replica, text string, clock int64) Replica {
		r, _ = r.Write(map[string]string{"db": text}, "a", "", time.Unix(clock, 0))
		return r
	}
	before := write(Replica{Keys: originOf("o")}, "good", 1)
	late := Replica{Keys: originOf("n")}.With(write(before, "bad", 2).Table).Settled()
	a, b := exchange(t, before.Switched(originOf("n")).Settled(), late)
	d, e := exchange(t, late, before.Switched(originOf("n")).Settled())
	for _, r := range []Replica{a, b, d, e} {
		if got := r.Table.Entries["db"].Text; got != "good" {
			t.Errorf("got %q, want the text from before the lock-out", got)
		}
	}
}

// A file can have entries without their history, and a table without its origin.
func TestFileWithoutHistoryErasesNoHistory(t *testing.T) {
	rich, _ := Table{Origin: originOf("k")}.Write(map[string]string{"db": "x"}, "a", "root", time.Unix(5, 0))
	e := rich.Entries["db"]
	poor := Table{Entries: map[string]Entry{"db": {Text: e.Text, Stamp: e.Stamp, By: e.By}}}
	if !Merge(rich, poor).Equal(rich) || !Merge(poor, rich).Equal(rich) || !slices.Equal(Merge(poor, rich).Origin, rich.Origin) {
		t.Error("the merge lacks the history or the origin")
	}
}

// Staging has deleted many names of its own, and then joins production. Members merge in any order.
func TestFloorDeletesNothingInAnotherCluster(t *testing.T) {
	for seed := range uint64(100) {
		rng, now, names := rand.New(rand.NewPCG(seed, 2)), time.Unix(1_800_000_000, 0), map[string]string{}
		for name := range DeletedMax + 1 {
			names[fmt.Sprint("pr-", name)] = ""
		}
		var hosts []Replica
		for cluster := range 2 {
			table, _ := Table{}.Write(map[string]string{fmt.Sprint("db", cluster): "x"}, "a", "", now.Add(time.Duration(rng.IntN(1e9))*time.Millisecond))
			if cluster == 1 || seed%2 == 0 {
				table, _ = table.Write(names, "a", "", now.Add(time.Duration(1e9+rng.IntN(1e9))*time.Millisecond))
			}
			hosts = append(hosts, slices.Repeat([]Replica{Replica{}.With(table)}, 3)...)
		}
		for range 100 {
			i, j := rng.IntN(len(hosts)), rng.IntN(len(hosts))
			hosts[i], hosts[j] = exchange(t, hosts[i], hosts[j])
		}
		for i, h := range hosts {
			if len(h.Table.Values()) != 2 || h.Sum != hosts[0].Sum {
				t.Fatalf("seed %d: host %d has %v", seed, i, h.Table.Values())
			}
		}
	}
}
