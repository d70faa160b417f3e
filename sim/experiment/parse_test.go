package experiment

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"serf/sim/experiment/internal/setting"

	"serf/sim/testutil"
)

// FuzzParse checks the parsers of the simulator's command line. Accepted values are within their
// limits and do not change when they are formatted and parsed again.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"", "1%", "0.01", "-0", "NaN%", "100%", "0x1p-3", "3", "1..200", "5..4", "0..4294967295", "0..18446744073709551615", "..",
		"2/8", "0/1", "1/10001", "-1/-1", "/", "10m", "-1s", "block hosts=10% for=16s every=17s same; crash at=1m", "lossy share=30%;;slow delay=1ms hosts=4", "lossy share=0; late delay=0", "kill for=1s", ";", "500ms", "1" + strings.Repeat("\xd4", 1818)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, check := range []func(*testing.T, string){checkShare, checkSeeds, checkShard, checkTime, checkFaults} {
			testutil.CheckMemory(t, len(text), func() { check(t, text) })
		}
	})
}

func checkShare(t *testing.T, text string) {
	if v, err := ParseShare(text); err == nil {
		if again, err := ParseShare(strconv.FormatFloat(v, 'g', -1, 64)); err != nil || again != v || v < 0 || v >= 1 {
			t.Errorf("share %q: got %v, then %v, %v", text, v, again, err)
		}
	}
}

func checkSeeds(t *testing.T, text string) {
	if from, to, err := ParseSeeds(text); err == nil {
		a, b, err := ParseSeeds(fmt.Sprintf("%d..%d", from, to))
		if err != nil || a != from || b != to || to < from || to-from >= 1<<32 {
			t.Errorf("seeds %q: got %d to %d, then %d to %d, %v", text, from, to, a, b, err)
		}
	}
}

func checkShard(t *testing.T, text string) {
	if s, err := ParseShard(text); err == nil {
		if again, err := ParseShard(s.String()); err != nil || again != s || s.Index < 1 || s.Index > s.Of {
			t.Errorf("shard %q: got %v, then %v, %v", text, s, again, err)
		}
	}
}

func checkFaults(t *testing.T, text string) {
	list, err := ParseFaults(text)
	if err != nil {
		return
	}
	p := Params{Faults: list}
	again, err := ParseFaults(p.describe())
	if err != nil || len(again) != len(list) {
		t.Fatalf("faults %q became %q, %v", text, p.describe(), err)
	}
	for i := range list {
		if a, b := list[i].String(), again[i].String(); a != b {
			t.Errorf("faults %q: got %s, then %s", text, a, b)
		}
	}
}

func checkTime(t *testing.T, text string) {
	if d, err := setting.ParseTime(text); err == nil {
		if again, err := setting.ParseTime(d.String()); err != nil || again != d || d < 0 {
			t.Errorf("time %q: got %v, then %v, %v", text, d, again, err)
		}
	}
}
