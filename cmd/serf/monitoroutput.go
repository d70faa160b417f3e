package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"serf/agent/journal"
	"serf/agent/rpc"
)

// monitorPrinter prints the log and events of a monitor. It is safe for concurrent use.
type monitorPrinter struct {
	mu     sync.Mutex
	w      io.Writer
	stop   func() // is called when w fails
	err    error  // of w
	resume resume // belongs to the goroutine that prints lines

	json        bool
	colour      bool // print log levels in colour
	textPayload bool // print payloads as text
	table       bool // print the members of an event as a table
}

// line prints a log line. lost lines are missing before it.
func (o *monitorPrinter) line(line string, lost uint64) {
	isNew := o.resume.isNew(line)
	if !isNew {
		return
	}
	if o.json {
		o.object(logJSON{Log: line, Lost: lost})
		return
	}
	if lost > 0 {
		o.printLine(fmt.Sprintf("(%d lines dropped)", lost))
	}
	if o.colour {
		line = colourLevel(line)
	}
	o.printLine(line)
}

func (o *monitorPrinter) event(e rpc.Event) {
	if o.json {
		o.object(newEventJSON(e))
		return
	}
	o.printLine(eventText(e, o.textPayload, o.table))
}

func (o *monitorPrinter) object(v any) {
	b, err := json.Marshal(v)
	if err != nil {
		return // never happens with texts and numbers
	}
	o.printLine(jsonFor(o.w, string(b)))
}

func (o *monitorPrinter) printLine(text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return
	}
	if _, o.err = fmt.Fprintln(o.w, text); o.err != nil {
		o.stop()
	}
}

// logJSON is a line of the log.
type logJSON struct {
	Log  string `json:"log"`
	Lost uint64 `json:"lost,omitempty"`
}

// eventJSON is an event. Members is set for member events, Base64 for payloads that are not valid
// UTF-8.
type eventJSON struct {
	Event    string       `json:"event"`
	Members  []memberJSON `json:"members,omitempty"`
	Name     *string      `json:"name,omitempty"`
	Payload  *string      `json:"payload,omitempty"`
	Base64   []byte       `json:"payload_base64,omitempty"`
	LTime    uint64       `json:"ltime,omitempty"`
	Coalesce *bool        `json:"coalesce,omitempty"`
	ID       *uint64      `json:"id,omitempty"`
	Lost     uint64       `json:"lost,omitempty"`
}

func newEventJSON(e rpc.Event) eventJSON {
	out := eventJSON{Event: e.Type, LTime: e.LTime, Lost: e.Dropped}
	if e.Type == "user" || e.Type == "query" {
		payload := string(e.Payload)
		out.Name, out.Payload = &e.Name, &payload
		if !utf8.Valid(e.Payload) {
			out.Base64 = e.Payload
		}
	}
	switch e.Type {
	case "user":
		out.Coalesce = &e.Coalesce
	case "query":
		out.ID = &e.ID
	default:
		out.Members = membersJSON(e.Members)
	}
	return out
}

// resume keeps a monitor that reconnects from repeating lines, because an agent starts each monitor
// with its most recent lines. Times are not compared: clocks are set back, and agents restart in
// other time zones. The zero value is ready.
type resume struct {
	shown  [journal.TailLinesMax]string // ring buffer of the latest lines
	next   int                          // index in shown
	repeat map[string]int               // how often each line may be repeated; nil after a new one
}

// connected must be called after each reconnect.
func (r *resume) connected() {
	r.repeat = make(map[string]int)
	for _, line := range r.shown {
		if line != "" {
			r.repeat[line]++
		}
	}
}

// isNew reports whether line must be printed, and records it.
func (r *resume) isNew(line string) bool {
	if r.repeat[line] > 0 {
		r.repeat[line]--
		return false
	}
	r.repeat = nil
	r.shown[r.next] = line
	r.next = (r.next + 1) % len(r.shown)
	return true
}

// eventText returns an event in the text format of monitor, with one field per line. Payloads and
// members are printed as by HashiCorp Serf, because programs parse them, unless textPayload and
// table are set.
func eventText(e rpc.Event, textPayload, table bool) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, "\n\t"+format, args...) }
	payload := fmt.Sprintf("%#v", e.Payload)
	if textPayload {
		payload = strconv.Quote(string(e.Payload))
	} else if e.Payload == nil {
		payload = "<nil>"
	}
	b.WriteString("Event Info:")
	line("Event: %q", e.Type)
	switch e.Type {
	case "user":
		line("Name: %q", e.Name)
		line("Payload: %s", payload)
		line("LTime: %d", e.LTime)
		line("Coalesce: %v", e.Coalesce)
	case "query":
		line("Name: %q", e.Name)
		line("Payload: %s", payload)
		line("LTime: %d", e.LTime)
		line("ID: %d", e.ID)
	default:
		if !table {
			line("Members: %#v", decodedMembers(e.Members))
			break
		}
		line("Members:")
		rows := memberRows(e.Members, false)
		for row := range strings.SplitSeq(columns(rows), "\n") {
			line("\t%s", row)
		}
	}
	if e.Dropped > 0 {
		line("Dropped events before this one: %d", e.Dropped)
	}
	return b.String()
}

// decodedMembers returns members as HashiCorp Serf decodes and prints them, without their types.
func decodedMembers(members []rpc.Member) []any {
	list := make([]any, len(members))
	for i, m := range members {
		tags := make(map[any]any)
		for k, v := range m.Tags {
			tags[k] = v
		}
		list[i] = map[any]any{
			"Name": m.Name, "Addr": []byte(m.Addr), "Port": decodedNumber(m.Port), "Tags": tags, "Status": m.Status,
			"ProtocolMin": decodedNumber(m.ProtocolMin), "ProtocolMax": decodedNumber(m.ProtocolMax), "ProtocolCur": decodedNumber(m.ProtocolCur),
			"DelegateMin": decodedNumber(m.DelegateMin), "DelegateMax": decodedNumber(m.DelegateMax), "DelegateCur": decodedNumber(m.DelegateCur),
		}
	}
	return list
}

// decodedNumber returns n with the type that its length on the wire leads to.
func decodedNumber[T uint8 | uint16](n T) any {
	if n < 128 {
		return int64(n)
	}
	return uint64(n)
}

// stampLen is the length of the time before the level of a log line.
const stampLen = len(journal.TimeLayout + " ")

// levelColours are the terminal codes for the levels that stand out.
var levelColours = map[string]string{
	"[ERR]":   "\x1b[31m", // red
	"[WARN]":  "\x1b[33m", // yellow
	"[DEBUG]": "\x1b[2m",  // faint
	"[TRACE]": "\x1b[2m",
}

// colourLevel returns a log line in the colour of its level. The codes surround everything after
// the time, so that recorded terminal output can still be searched. Other lines are returned
// unchanged.
func colourLevel(line string) string {
	if len(line) <= stampLen || line[stampLen] != '[' {
		return line
	}
	end := strings.IndexByte(line[stampLen:], ']') + 1
	code := levelColours[line[stampLen:stampLen+end]]
	if code == "" {
		return line
	}
	return line[:stampLen] + code + line[stampLen:] + "\x1b[0m"
}

// colours reports whether w is a terminal that supports colours, and the environment variable
// NO_COLOR is not set.
func (p *program) colours(w io.Writer) bool {
	return p.getenv("NO_COLOR") == "" && p.getenv("TERM") != "" && p.getenv("TERM") != "dumb" && isTerminal(w)
}
