package snapshot

import (
	"io"
	"slices"
	"strings"
)

// lineStarts begin the lines of a snapshot that are not comments.
var lineStarts = []string{
	alivePrefix, notAlivePrefix, clockPrefix, eventClockPrefix, queryClockPrefix, coordinatePrefix,
	leaveLine + "\n", leaveLine + "\r",
}

// A sector that was not written reads as one of these. The second comes from flash memory.
var zeroed, erased = strings.Repeat("\x00", 512), strings.Repeat("\xff", 512)

// IsForeign reports whether src begins like another kind of file: it has content, but no line that
// only a snapshot has. What a crash leaves is not foreign: nothing, the start of a line, or lost
// sectors and the rest of their last line.
func IsForeign(src io.Reader) bool {
	head, _ := io.ReadAll(io.LimitReader(src, bufferBytes)) // Replay reports the error
	hasContent, hasComment := false, false
	for line := range strings.Lines(string(head)) {
		text := strings.Trim(line, "\x00")
		if provesSnapshot(text) {
			return false
		}
		// A disk image also begins with zeros, but has more of them between its data.
		isLost := (strings.HasPrefix(line, zeroed) || strings.HasPrefix(line, erased)) && !strings.Contains(text, "\x00")
		hasContent = hasContent || (!isLost && !mayBeInSnapshot(text))
		hasComment = hasComment || startsWith(text, "#")
	}
	// The data of another file may follow a long header of comments.
	return hasContent || (hasComment && len(head) == bufferBytes)
}

// provesSnapshot reports whether only a snapshot has line. The start of a line is not enough,
// because a file in YAML may have "alive: true" or "clock: 5".
func provesSnapshot(line string) bool {
	last := []byte(strings.TrimSpace(line[strings.LastIndexByte(line, ' ')+1:]))
	_, endsInAddr := parseAddr(last)
	return startsWith(line, notAlivePrefix, eventClockPrefix, queryClockPrefix, checksumPrefix) ||
		(startsWith(line, alivePrefix) && endsInAddr)
}

// mayBeInSnapshot reports whether line is empty, a comment, or at least a part of a record.
func mayBeInSnapshot(line string) bool {
	isTorn := slices.ContainsFunc(lineStarts, func(start string) bool { return strings.HasPrefix(start, line) })
	return isTorn || strings.TrimSpace(line) == "" || startsWith(line, "#") || startsWith(line, lineStarts...)
}

func startsWith(line string, starts ...string) bool {
	return slices.ContainsFunc(starts, func(start string) bool { return strings.HasPrefix(line, start) })
}
