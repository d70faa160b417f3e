package handler

import (
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"serf/agent/journal"
	"serf/eventbus"
)

// respondWithOutput responds to the query of j with output, unless it is empty. Only the first
// response counts. Output that is too large is only logged, because the sender would take any
// replacement for the script's output.
func (h *Handlers) respondWithOutput(script string, j *job, output *tail, o *Options) {
	if output.total == 0 {
		return
	}
	err := h.sendOutput(j.event.QueryID(), output, o.AnswerTruncate)
	if err == nil {
		return
	}
	h.counters.responsesFailed.Add(1)
	hint := ""
	switch {
	case errors.Is(err, eventbus.ErrResponded):
		hint = fmt.Sprintf(" (another response was sent before script '%s' responded)", script)
	case errors.Is(err, eventbus.ErrTooLarge) && !o.AnswerTruncate:
		hint = fmt.Sprintf(" (%d bytes from script '%s'%s; set handler_answer_truncate to send only the end)",
			output.total, script, headerNote(err, output.total))
	}
	// HashiCorp Serf logs "key query" for every query, and scripts match this text.
	h.log.Printf(journal.Warn, component, "Failed to respond to query 'query: %s': failed to respond to key query: %v%s",
		journal.QuoteUnprintable(j.event.Name), err, hint)
}

// headerNote explains why err rejects an output of total bytes that is itself within the limit. For
// a larger output, it returns "".
func headerNote(err error, total int64) string {
	tooLarge, ok := errors.AsType[*eventbus.SizeError](err)
	if !ok || total > int64(tooLarge.Limit) {
		return ""
	}
	return fmt.Sprintf(" plus a header of %d bytes", int64(tooLarge.Size)-total)
}

// sendOutput sends output as the response to a query. With truncate, output that is too large is
// truncated.
func (h *Handlers) sendOutput(id eventbus.QueryID, output *tail, truncate bool) error {
	kept := output.bytes()
	if output.total > int64(len(kept)) && !truncate {
		return &tooLargeError{limit: output.max}
	}
	// A second attempt can be too large as well, if the number of omitted bytes gains a digit.
	for room := len(kept); ; {
		err := h.member.Respond(h.ctx, id, truncateStart(kept, output.total, room))
		tooLarge, ok := errors.AsType[*eventbus.SizeError](err)
		if !ok || !truncate {
			return err
		}
		room -= max(1, tooLarge.Size-tooLarge.Limit)
		if room < len(omittedText(output.total)) {
			return err
		}
	}
}

// tooLargeError is returned for output that exceeds responseBytesMax.
type tooLargeError struct{ limit int }

func (e *tooLargeError) Error() string {
	return "response exceeds limit of " + strconv.Itoa(e.limit) + " bytes"
}

// Is reports whether target is eventbus.ErrTooLarge.
func (e *tooLargeError) Is(target error) bool { return target == eventbus.ErrTooLarge }

// truncateStart returns output that fits into room bytes. kept is the end of an output of total
// bytes. If the whole output does not fit, the result begins with a line that contains the number
// of omitted bytes.
func truncateStart(kept []byte, total int64, room int) []byte {
	if int64(len(kept)) == total && len(kept) <= room {
		return kept
	}
	room -= len(omittedText(total)) // at least as long as the final line
	kept = kept[len(kept)-min(len(kept), max(0, room)):]
	for len(kept) > 0 && !utf8.RuneStart(kept[0]) {
		kept = kept[1:]
	}
	return append(omittedText(total-int64(len(kept))), kept...)
}

func omittedText(n int64) []byte { return fmt.Appendf(nil, "[%d bytes left out]\n", n) }
