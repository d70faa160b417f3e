//go:build real

package lab

import (
	"flag"
	"os"
	"testing"

	"serf/sim/real/process"
)

var reportPath = flag.String("out", "", "HTML report to write")

// More concurrent scenarios would distort the measured times. Those with thirty members need
// -parallel 1.
func TestMain(m *testing.M) { process.Suite{Parallel: 4, Isolated: true}.Main(m.Run) }

func TestScenarios(t *testing.T) {
	if _, err := os.Stat(process.Theirs); err != nil {
		t.Fatalf("Debian's serf is needed (apt-get install -y serf): %v", err)
	}
	var labs []*lab
	for _, s := range scenarios {
		if s.long && testing.Short() {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			l := &lab{scenario: s}
			labs = append(labs, l)
			t.Parallel()
			l.play(t)
		})
	}
	if len(labs) == 0 {
		t.Fatalf("-run selects none of these scenarios:\n%s", listScenarios())
	}
	t.Cleanup(func() { // after the parallel subtests
		if *reportPath == "" {
			return
		}
		if err := writePage(*reportPath, labs); err != nil {
			t.Error(err)
		}
	})
}
