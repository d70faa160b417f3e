package snapshot

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestNameAndSeedsAreWrittenOnceAndSurviveCompaction(t *testing.T) {
	node, seeds := Record{Kind: RecordNode, Name: "a\nb"}, Record{Kind: RecordSeeds, Hash: 7}
	s, text := writeAll(false, node, node, seeds, seeds, Record{Kind: RecordNode, Name: strings.Repeat("n", nameBytesMax+1)})
	testutil.Want(t, "lines", text, "# node: \"a\\nb\"\n# seeds: 7\n")
	image := s.Image()
	for _, text := range []string{text, string(image.AppendCompacted(nil))} {
		r := recovered(text, false)
		testutil.Want(t, "name and seeds", fmt.Sprint(r.Node, r.Seeds), "a\nb7")
	}
}

func TestInvalidOrDamagedCommentsChangeNothing(t *testing.T) {
	damaged := func(line string) string { return fmt.Sprintf("%s\n# crc: %d 00000000\n", line, len(line)+1) }
	const before = "alive: a 10.0.0.1:1\n# node: \"a\"\n# seeds: 7\n"
	for lines, skipped := range map[string]uint64{
		"# node: b\n": 1, "# node: \"" + strings.Repeat("n", nameBytesMax+1) + "\"\n": 1, damaged(`# node: "b"`): 0,
		damaged("# seeds: 8"): 1, "# not-alive: \"a\n": 1,
		"# state: begin\n# state: end x\n": 0, "# state: begin\n# state: end 1\n": 0, "# state: end 0\n": 0,
		damaged("# state: begin") + "# state: end 0\n": 0, "# state: begin\n" + damaged("# state: end 0"): 0,
	} {
		s, report := Replay(strings.NewReader(before+lines), false)
		r := s.Recovered()
		testutil.Want(t, fmt.Sprintf("%.40q", lines), fmt.Sprint(r.Node, r.Seeds, len(r.Alive), report.Skipped), fmt.Sprint("a", 7, 1, skipped))
	}
}

func TestDamagedListOfEventsFinishesAllEarlierOnes(t *testing.T) {
	const before = "# events-before: 2\n# event: 5 1\nevent-clock: 5\n"
	r := recovered(before, false)
	testutil.Want(t, "intact", fmt.Sprint(r.EventsBefore, r.Events), "2 [{5 1}]")
	for _, lines := range []string{
		"# event: x 1\n", "# event: 4 x\n", "# events-before: x\n",
		"# event: 9 1\n# crc: 13 00000000\n", "# events-before: 9\n# crc: 19 00000000\n",
	} {
		r := recovered(before+lines, false)
		testutil.Want(t, lines, fmt.Sprint(r.EventsBefore, r.Events, r.EventClock), "0 [] 5")
	}
}
