package render

import (
	"fmt"
	"strings"

	"serf/agent/journal"
)

// outputBytesMax is how much of the end of a failed command's output is logged.
const outputBytesMax = 600

// tail keeps the end of a command's output.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	all := append(*t, b...)
	*t = all[max(0, len(all)-outputBytesMax):]
	return len(b), nil
}

// explain adds the output to err, in one line.
func (t tail) explain(err error) error {
	line := strings.Join(strings.Fields(strings.ToValidUTF8(string(t), "")), " ")
	if line == "" {
		return err
	}
	return fmt.Errorf("%w, and printed: %s", err, journal.QuoteUnprintable(line))
}
