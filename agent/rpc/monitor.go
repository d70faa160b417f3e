package rpc

import (
	"context"
	"fmt"
	"strings"
	"time"

	"serf/agent/internal/control"
	"serf/agent/journal"
)

// runMonitor starts to send the log: first the buffered lines, then new ones.
func (c *conn) runMonitor(seq uint64, q monitorRequest) error {
	level, err := journal.ParseLevel(q.LogLevel)
	switch {
	case err != nil:
		return c.reply(seq, textUnknownLevel+strings.ToUpper(q.LogLevel))
	case c.subscriptions.monitor != nil:
		c.server.counters.subscriptionsRejected.Add(1)
		return c.reply(seq, textMonitorExists)
	}
	m := &monitor{conn: c, seq: seq, lines: c.server.cfg.Log.Subscribe(level, c.server.cfg.LinesMax)}
	if err := c.reply(seq, ""); err != nil {
		m.lines.Close()
		return err
	}
	c.subscriptions.monitor = c.start(seq, control.ReadLog, &c.stats.monitors, m.run)
	return nil
}

// monitor sends log lines to a client. If the client is too slow, lines are dropped and replaced by
// a marker.
type monitor struct {
	conn  *conn
	seq   uint64
	lines *journal.Reader
}

func (m *monitor) run(ctx context.Context) error {
	defer m.lines.Close()
	defer func() { m.missed(m.lines.Lost()) }()
	for ctx.Err() == nil {
		l, lost, err := m.lines.Next(ctx)
		if err != nil {
			return nil // stopped
		}
		if lost > 0 {
			m.missed(lost)
			m.conn.logDropped("logs", lost)
			if err := m.send(m.lostLinesMarker(lost)); err != nil {
				return err
			}
		}
		if m.isAboutSelf(l.Text) {
			continue
		}
		if err := m.send(l.Text); err != nil {
			return err
		}
	}
	return nil
}

// missed counts lines that the client did not get.
func (m *monitor) missed(lost uint64) {
	m.conn.stats.dropped.Add(lost)
	m.conn.server.counters.droppedLines.Add(lost)
}

// isAboutSelf reports whether a log line is about records that this client missed. The client gets
// a marker line instead.
func (m *monitor) isAboutSelf(text string) bool {
	return strings.Contains(text, component+": "+dropText) && strings.Contains(text, " to ipc.client: "+m.conn.peer+" ")
}

// lostLinesMarker returns the line that replaces dropped lines.
func (m *monitor) lostLinesMarker(lost uint64) string {
	return journal.NewLine(time.Now(), journal.Warn, component, fmt.Sprintf("%d log lines dropped: this client is reading too slowly", lost)).Text
}

func (m *monitor) send(line string) error {
	return m.conn.record(m.seq, m.lines.Lost, func(p *chunkWriter) { p.buf = appendLog(p.buf, logRecord{line}) })
}
