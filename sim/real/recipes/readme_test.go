//go:build real

package recipes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// longerSleep extends the pauses of the README if the machine is too slow for them. The first pause
// lasts until the second agent has joined, and the second until the script has run.
const longerSleep = `awaited='serf members -name=b | grep alive'
sleep() {
	command sleep "$1"
	timeout 40 sh -c "until $awaited; do sleep 0.1; done" >/dev/null 2>&1
	awaited='test -s bin/failed'
}
`

func TestExampleOfTheReadmeWorksAsPrinted(t *testing.T) {
	t.Parallel()
	var commands, want string
	for line := range strings.Lines(testutil.ManualExample(t, "../../../README.md", "$ ")) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			commands += command
		} else {
			want += line
		}
	}
	reader := newTerminal(t)
	testutil.Require(t, os.Symlink(reader.bin, filepath.Join(reader.dir, "bin")))
	got := reader.paste(longerSleep + commands)
	testutil.Want(t, "output", varying.ReplaceAllString(got, ""), want)
}
