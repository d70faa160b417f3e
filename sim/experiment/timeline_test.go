package experiment

import (
	"context"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestChartsShowACrashAndDoNotChangeTheRun(t *testing.T) {
	p := Params{Nodes: 12, Seed: 5, For: 2 * time.Minute, Profile: "lan", Loss: 0.02, Latency: time.Millisecond}
	plain, err := runCrash(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	p.Charts = true
	r, err := runCrash(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	if r.Hash != plain.Hash {
		t.Error("charts changed the run")
	}
	if len(plain.Charts)+len(plain.Bands) > 0 || len(r.Charts) != 3 || len(r.Bands) != 1 {
		t.Fatalf("%d charts and %d bands, and %d and %d without Charts", len(r.Charts), len(r.Bands), len(plain.Charts), len(plain.Bands))
	}
	least := 100.0
	for _, point := range r.Charts[0].Series[0].Points {
		least = min(least, point.Y)
	}
	if least < 80 || least >= 100 {
		t.Errorf("the minimum of correct entries is %v %%, want 80 to 100 %%", least)
	}
	victim := r.Bands[0].Rows[1]
	if len(victim.Marks) == 0 {
		t.Fatalf("the crash of %s is not marked", victim.Name)
	}
	down := victim.Marks[0]
	for _, s := range victim.Spans {
		if s.Level == 4 && s.From > down.From+2 && s.From < down.To {
			return
		}
	}
	t.Errorf("%s was down from %v to %v, but its spans are %v", victim.Name, down.From, down.To, victim.Spans)
}

func TestTimelineIsBounded(t *testing.T) {
	testutil.Long(t)
	p := Params{Nodes: 130, Seed: 5, For: 10 * time.Minute, Profile: "lan", Latency: time.Millisecond, Charts: true}
	r, err := runIdle(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(r.Charts[0].Series[0].Points); n > observationsMax+1 || n < observationsMax/2 {
		t.Errorf("%d observations", n)
	}
	if n := len(r.Bands[0].Rows); n != rowsMax {
		t.Errorf("%d rows", n)
	}
	if csv, want := r.Bands[0].CSV(nil), "Of 130 members, 100 are shown"; !strings.Contains(csv, want) {
		t.Errorf("%q is missing from\n%.400s", want, csv)
	}
	if got := r.Bands[0].End; got != 600 {
		t.Errorf("the chart ends after %v s, want 600", got)
	}
}

func TestAffectedMembersGetRowsFirst(t *testing.T) {
	r := runWithCharts(t, faultsScenario, "nodes", "300", "for", "2s", "faults", "late hosts=10 at=1s for=1s")
	marked := 0
	for _, row := range r.Bands[0].Rows {
		marked += min(1, len(row.Marks))
	}
	testutil.Want(t, "rows", len(r.Bands[0].Rows), rowsMax)
	testutil.Want(t, "rows with a fault", marked, 10)
}

func TestPartitionIsMarkedOnItsSmallerSide(t *testing.T) {
	r := runWithCharts(t, partitionScenario, "nodes", "5", "for", "20s")
	for i, row := range r.Bands[0].Rows {
		isMarked := len(row.Marks) == 1 && row.Marks[0].From < 1 && row.Marks[0].To >= 20 && row.Marks[0].To < 21
		if isMarked != (i < 2) {
			t.Errorf("%s has the marks %v", row.Name, row.Marks)
		}
	}
}
