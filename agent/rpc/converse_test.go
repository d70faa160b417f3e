package rpc

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership/coordinate"
)

// The test replays recorded sessions step by step. Events, log lines and responses of the recorded
// agent occur at the same position. The messages of each Seq are compared separately, because their
// order among each other is random.
func TestRecordedSessionsStepByStep(t *testing.T) {
	for _, name := range []string{
		"cli-event", "cli-event-nopayload", "cli-event-toolong", "cli-keys-install", "cli-keys-install-bad", "cli-keys-list",
		"cli-keys-remove", "cli-keys-remove-primary", "cli-keys-use", "cli-monitor", "cli-monitor-badlevel", "cli-query",
		"cli-query-filter", "cli-query-reserved", "cli-reachability", "cli-rtt", "cli-rtt-unknown", "cli-tags",
		"raw-legacy-msgpack", "raw-monitor", "raw-monitor-errors", "raw-query-misc", "raw-respond-invalid",
		"raw-simple-commands", "raw-stream-all", "raw-stream-errors", "raw-stream-members",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, loadSession(t, name))
			got := p.play()
			want := map[uint64][]message{}
			var seq uint64
			sent, _ := p.session.direction("s2c")
			for _, m := range sent {
				if s, ok := m.field("Seq"); ok {
					seq = uint64(s.(float64))
				}
				want[seq] = append(want[seq], m)
			}
			for seq := range want {
				t.Run(fmt.Sprint("seq ", seq), func(t *testing.T) { compareValues(t, got[seq], want[seq]) })
			}
			if len(got) != len(want) {
				t.Errorf("answers to %d Seqs, want %d", len(got), len(want))
			}
		})
	}
}

// sessionPlayer replays one session with a server.
type sessionPlayer struct {
	t       *testing.T
	session session
	nc      *net.TCPConn
	in      *replyReader
	backend *fakeBackend
	log     *journal.Journal

	monitor    uint64 // the Seq of the session's monitor, or 0
	monitoring bool   // its reply has arrived
	written    string // the latest recorded log line
	stashed    []byte // a body that was read ahead

	mu      sync.Mutex
	seq     uint64 // of the request in progress
	now     time.Time
	answers map[uint64]*fakeAnswers
}

func newPlayer(t *testing.T, s session) *sessionPlayer {
	p := &sessionPlayer{t: t, session: s, backend: s.backend(t), answers: map[uint64]*fakeAnswers{}}
	p.log = journal.New(journal.Options{Now: func() time.Time {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.now
	}})
	for i, m := range s.Messages {
		if _, ok := m.field("Log"); ok {
			seq, _ := s.Messages[i-1].field("Seq")
			p.monitor = uint64(seq.(float64))
		}
	}
	b := p.backend
	b.event = func(string, []byte, bool) error { return p.refusal() }
	b.tags = func(map[string]string, []string) error { return p.refusal() }
	b.respond = func(eventbus.QueryID, []byte) error { return p.refusal() }
	b.query = func(eventbus.QueryParams) (Answers, error) {
		if err := p.refusal(); err != nil {
			return nil, err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.answers[p.seq] = newFakeAnswers(10)
		return p.answers[p.seq], nil
	}
	b.keys = func(string, string) (*agent.KeyResult, error) {
		k, err := decode[KeyResult](p.body())
		if err != nil {
			t.Error(err)
		}
		return &agent.KeyResult{Messages: k.Messages, Keys: k.Keys, NumNodes: k.NumNodes, NumErr: k.NumErr, NumResp: k.NumResp}, p.refusal()
	}
	b.coordinate = func(string) (coordinate.Coordinate, bool) {
		r, err := decode[coordinateReply](p.body())
		if err != nil {
			t.Error(err)
		}
		return r.coordinate(), r.Ok
	}
	_, addr := startServer(t, b, ServerConfig{Log: p.log})
	p.nc = dialRaw(t, addr)
	p.in = newReplyReader(p.nc)
	return p
}

// refusal returns the error that the recorded agent returned for the request in progress.
func (p *sessionPlayer) refusal() error {
	text, _ := p.session.Messages[p.reply()].field("Error")
	switch text := text.(string); text {
	case "":
		return nil
	case textUnknownQuery:
		return eventbus.ErrQueryUnknown
	case textRespondFailed + "response already sent":
		return eventbus.ErrResponded
	default:
		return errors.New(text)
	}
}

// body returns the body of the recorded reply to the request in progress.
func (p *sessionPlayer) body() []byte { return p.session.Messages[p.reply()+1].bytes(p.t) }

// reply returns the index of the recorded reply to the request in progress.
func (p *sessionPlayer) reply() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, m := range p.session.Messages {
		if seq, ok := m.field("Seq"); ok && m.Dir == "s2c" && uint64(seq.(float64)) == p.seq {
			return i
		}
	}
	panic("no reply")
}

// play replays the session and returns the messages of the server by Seq.
func (p *sessionPlayer) play() map[uint64][][]byte {
	got := map[uint64][][]byte{}
	var seq uint64
	for i, m := range p.session.Messages {
		switch {
		case m.EOF:
			_ = p.nc.CloseWrite()
		case m.Dir == "c2s":
			if s, ok := m.field("Seq"); ok {
				p.mu.Lock()
				p.seq = uint64(s.(float64))
				p.mu.Unlock()
			}
			send(p.t, p.nc, m.bytes(p.t))
		default:
			if s, ok := m.field("Seq"); ok {
				p.triggerRecord(uint64(s.(float64)), p.session.Messages[i+1])
			}
			b := p.read(&seq)
			got[seq] = append(got[seq], b)
		}
	}
	if rest := readAll(p.t, p.in.in); len(rest) > 0 {
		p.t.Errorf("at the end: got %x, want nothing", rest)
	}
	return got
}

// read returns the next value and stores its Seq. It skips log lines that were not recorded: the
// server also logs what this client does.
func (p *sessionPlayer) read(seq *uint64) []byte {
	for {
		if b := p.stashed; b != nil {
			p.stashed = nil
			return b
		}
		b := p.in.body(p.t)
		if fields, _ := decodeAny(p.t, b).(map[string]any); fields["Seq"] == nil {
			return b
		}
		h, err := decode[replyHeader](b)
		if err != nil {
			p.t.Fatal(err)
		}
		*seq = h.Seq
		if h.Seq != p.monitor {
			return b
		}
		if !p.monitoring {
			p.monitoring = true
			return b
		}
		body := p.in.body(p.t)
		record, err := decode[logRecord](body)
		if err != nil {
			p.t.Fatal(err)
		}
		if record.Log == p.written {
			p.stashed = body
			return b
		}
	}
}

// triggerRecord makes the server send the record m.
func (p *sessionPlayer) triggerRecord(seq uint64, m message) {
	fields, _ := m.Value.(map[string]any)
	switch {
	case m.Dir != "s2c":
		// Only the server sends records.
	case fields["Log"] != nil:
		p.writeLog(fields["Log"].(string))
	case fields["Event"] != nil:
		p.backend.publish(eventOf(p.t, m.bytes(p.t)))
	case fields["Type"] != nil:
		a, err := decode[answerRecord](m.bytes(p.t))
		if err != nil {
			p.t.Fatal(err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if a.Type == answerDone {
			close(p.answers[seq].answers)
			return
		}
		kind := map[string]agent.ReplyKind{"ack": agent.ReplyAck, "response": agent.ReplyResponse}[a.Type]
		p.answers[seq].answers <- agent.Reply{Kind: kind, From: a.From, Payload: a.Payload}
	}
}

// writeLog adds a line to the journal. A newline at the end of its text is an empty line.
func (p *sessionPlayer) writeLog(line string) {
	const stamp = "2006/01/02 15:04:05"
	now, err := time.ParseInLocation(stamp, line[:len(stamp)], time.Local)
	name, text, ok := strings.Cut(line[len(stamp)+2:], "] ")
	level, err2 := journal.ParseLevel(name)
	if err != nil || err2 != nil || !ok {
		p.t.Fatalf("line %q: %v, %v", line, err, err2)
	}
	p.mu.Lock()
	p.now, p.written = now, line
	p.mu.Unlock()
	p.log.Printf(level, "", "%s\n", text)
}

// eventOf returns the event of a record.
func eventOf(t testing.TB, b []byte) eventbus.Event {
	t.Helper()
	rec, err := decode[Event](b)
	if err != nil {
		t.Fatal(err)
	}
	e := eventbus.Event{Name: rec.Name, LTime: rec.LTime, Payload: rec.Payload, Coalesce: rec.Coalesce}
	for typ := eventbus.MemberJoin; typ <= eventbus.Query; typ++ {
		if typ.String() == rec.Type {
			e.Type = typ
		}
	}
	for _, m := range rec.Members {
		e.Members = append(e.Members, memberOf(t, m))
	}
	return e
}
