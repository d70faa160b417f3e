package snapshot

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
)

const (
	// bufferBytes is the size of the read buffer. Lines that do not fit are skipped.
	bufferBytes = 128 << 10
	// examplesMax is the maximum number of skipped lines that a report describes. It counts all.
	examplesMax = 8
	// exampleBytesMax is the maximum length of a skipped line in a report.
	exampleBytesMax = 80
)

// Report describes the result of a replay.
type Report struct {
	// Lines is the number of complete lines, and Skipped the number of those that were skipped.
	// Examples describes the first skipped lines.
	Lines, Skipped uint64
	Examples       []SkippedLine
	// Damaged is the number of checksum lines that are malformed or do not match.
	Damaged uint64
	// Clean is the length of all complete lines, in bytes. New lines must be written there. Torn is
	// the length of the incomplete line that follows.
	Clean, Torn int64
	// Unfinished reports that the file has the start of a full state but not its end. The file must
	// be compacted before anything is appended.
	Unfinished bool
	// Leaves is the number of leave lines.
	Leaves uint64
	// Err is the error that ended the replay before the end of the file, or nil.
	Err error
}

// SkippedLine describes a line that was skipped.
type SkippedLine struct {
	Line   uint64 // from 1
	Text   string // truncated
	Reason string
}

// Replay reads a snapshot file to its end. It always returns a usable state: the report describes
// what could not be read. Memory use depends on the number of members, not of lines.
func Replay(src io.Reader, rejoin bool) (*State, Report) {
	r := replay{state: New(rejoin), buf: make([]byte, bufferBytes)}
	r.state.hints = new([1 << 16]int32)
	for {
		n, err := src.Read(r.buf[r.end:])
		r.end += n
		if err != nil {
			r.applyBuffered(true)
			if !errors.Is(err, io.EOF) {
				r.report.Err = err
			}
			break
		}
		r.applyBuffered(false)
	}
	r.report.Clean, r.report.Torn = r.offset, r.long+int64(r.end)
	r.report.Unfinished = r.state.fullState != 0
	r.state.fullState, r.state.hints = 0, nil
	return r.state, r.report
}

// replay reads a file through one buffer.
//
// Invariant: offset + long + end is the number of bytes read so far. offset is always at the start
// of a line, and so is buf unless long is positive.
type replay struct {
	state  *State
	report Report
	buf    []byte // unread bytes are buf[:end]
	end    int
	offset int64 // length of the lines that were read
	long   int64 // bytes already discarded of a line that does not fit into buf
}

// applyBuffered applies the complete lines in the buffer. Before the end of the file it keeps the
// last ones, because their checksum may follow.
func (r *replay) applyBuffered(last bool) {
	r.skipLong()
	lines := r.buf[:bytes.LastIndexByte(r.buf[:r.end], '\n')+1]
	done := r.applyBlocks(lines)
	// No checksum follows these lines in the buffer. One that is still to be read covers at most
	// checksumBytesMax, so only the lines before that many bytes are applied now.
	rest := lines[done:]
	if !last {
		rest = rest[:bytes.LastIndexByte(rest[:max(0, len(rest)-checksumBytesMax)], '\n')+1]
	}
	if done+len(rest) == 0 && r.end == len(r.buf) {
		rest = lines // otherwise the buffer would stay full
	}
	r.apply(rest, true)
	r.discard(done + len(rest))
	// The buffer is full, and has no newline. skipLong drops the rest of this line.
	if r.end == len(r.buf) {
		r.long, r.end = r.long+int64(r.end), 0
	}
}

// discard removes the first n bytes of the buffer.
func (r *replay) discard(n int) {
	r.offset += int64(n)
	r.end = copy(r.buf, r.buf[n:r.end])
}

// skipLong skips the rest of a line that did not fit into the buffer, if its newline was read.
func (r *replay) skipLong() {
	if r.long == 0 {
		return
	}
	i := bytes.IndexByte(r.buf[:r.end], '\n')
	if i < 0 {
		return
	}
	r.report.Lines++
	r.skip(r.buf[:0], reasonLong)
	r.offset += r.long
	r.long = 0
	r.discard(i + 1)
}

// applyBlocks applies the lines up to and including the last checksum, and returns their length.
func (r *replay) applyBlocks(lines []byte) (done int) {
	for {
		at := findChecksum(lines[done:])
		if at < 0 {
			return done
		}
		block := lines[done : done+at]
		checksum := lines[done+at:]
		checksum = checksum[:bytes.IndexByte(checksum, '\n')]
		r.applyBlock(block, checksum[len(checksumPrefix):])
		r.report.Lines++
		done += at + len(checksum) + 1
	}
}

// applyBlock applies lines that a checksum follows. The checksum may cover only the last of them,
// because HashiCorp Serf appends lines without checksums. A checksum that does not start at a line
// is damaged itself and is ignored.
func (r *replay) applyBlock(lines, checksum []byte) {
	n, sum, ok := parseChecksum(checksum)
	start := len(lines) - n
	startsMidLine := ok && start > 0 && lines[start-1] != '\n'
	if !ok || start < 0 || startsMidLine {
		r.report.Damaged++
		r.apply(lines, true)
		return
	}
	r.apply(lines[:start], true)
	intact := crc32.Checksum(lines[start:], castagnoli()) == sum
	if !intact {
		r.report.Damaged++
	}
	r.apply(lines[start:], intact)
}

// apply applies complete lines. intact is false if their checksum does not match.
func (r *replay) apply(lines []byte, intact bool) {
	for len(lines) > 0 {
		i := bytes.IndexByte(lines, '\n')
		line := lines[:i]
		lines = lines[i+1:]
		r.report.Lines++
		if string(line) == leaveLine {
			r.report.Leaves++
		}
		if reason := r.state.applyLine(line, intact); reason != "" {
			r.skip(line, reason)
		}
	}
}

func (r *replay) skip(line []byte, reason string) {
	r.report.Skipped++
	if len(r.report.Examples) < examplesMax {
		text := string(line[:min(len(line), exampleBytesMax)])
		r.report.Examples = append(r.report.Examples, SkippedLine{r.report.Lines, text, reason})
	}
}
