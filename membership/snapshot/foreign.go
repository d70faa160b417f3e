package snapshot

import (
	"io"
	"slices"
	"strings"
)

// signatures begin the lines that only a snapshot has.
var signatures = []string{
	alivePrefix, notAlivePrefix, clockPrefix, eventClockPrefix, queryClockPrefix, coordinatePrefix,
	leaveLine + "\n", checksumPrefix, nodePrefix,
}

// A sector that was not written reads as one of these. The second comes from flash memory.
var zeroed, erased = strings.Repeat("\x00", 512), strings.Repeat("\xff", 512)

// IsForeign reports whether src begins like another kind of file: it has content, but no line of a
// snapshot. What a crash leaves is not foreign: nothing, the start of a line, or a lost
// sector and the rest of its last line.
func IsForeign(src io.Reader) bool {
	head, _ := io.ReadAll(io.LimitReader(src, bufferBytes)) // Replay reports the error
	hasContent := false
	for line := range strings.Lines(string(head)) {
		isLost := strings.HasPrefix(line, zeroed) || strings.HasPrefix(line, erased)
		line = strings.Trim(line, "\x00")
		if slices.ContainsFunc(signatures, func(s string) bool { return strings.HasPrefix(line, s) }) {
			return false
		}
		isTorn := slices.ContainsFunc(signatures, func(s string) bool { return strings.HasPrefix(s, line) })
		hasContent = hasContent || (!isLost && !isTorn && strings.TrimSpace(line) != "" && line[0] != '#')
	}
	return hasContent
}
