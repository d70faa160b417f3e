package run

import "math"

// outputAfter returns the part of some output that follows its first n bytes, and the number of
// bytes before that part. end is the end of the output, and omitted the number of bytes before end.
func outputAfter(n int64, end []byte, omitted int64) ([]byte, int64) {
	if n <= omitted {
		return end, omitted
	}
	skip := min(n-omitted, int64(len(end)))
	return end[skip:], omitted + skip
}

// outputTail joins the pieces of output that a member sends, and keeps the last outputBytesMax.
type outputTail struct {
	end   []byte
	total int64 // bytes up to the end of end
}

// add adds a piece that has offset bytes before it. It returns the new part of the piece, and the
// number of bytes that are missing before that.
func (o *outputTail) add(piece []byte, offset int64) (missing int64, added []byte) {
	if offset < 0 || offset > math.MaxInt64/2 {
		// The offset comes from another host, and must not make the total overflow.
		return 0, nil
	}
	added, offset = outputAfter(o.total, piece, offset)
	if len(added) == 0 {
		return 0, nil
	}
	missing = offset - o.total
	if missing > 0 {
		// The script wrote faster than the command polled. Joining the pieces would hide the gap.
		o.end = nil
	}
	o.end, o.total = append(o.end, added...), offset+int64(len(added))
	o.end = o.end[max(0, len(o.end)-outputBytesMax):]
	return missing, added
}

func (o *outputTail) omitted() int64 { return o.total - int64(len(o.end)) }
