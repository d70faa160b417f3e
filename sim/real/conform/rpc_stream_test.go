//go:build real

package conform

import (
	"strings"
	"time"
)

var rpcStreamChecks = []check{
	{"4", "stream-of-user-events", dropIn, inSubscriptions,
		"The record of a user event has exactly the fields Coalesce, Event, LTime, Name and Payload.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("user")
			a.client().ok("event", fields{"Name": "deploy", "Payload": []byte{0, 255}, "Coalesce": false})
			r := c.record(seq, "the event", func(f fields) bool { return f["Name"] == "deploy" })
			t.equal("Event", r["Event"], any("user"))
			t.equal("Payload", r["Payload"], any([]byte{0, 255}))
			t.equal("Coalesce", r["Coalesce"], any(false))
			t.equal("LTime", numberOf(r["LTime"]), int64(1))
			t.equal("keys", sortedKeys(r), []string{"Coalesce", "Event", "LTime", "Name", "Payload"})
		}},
	{"4", "stream-of-member-events", dropIn, inSubscriptions,
		"The record of a join has the Event member-join, and the new member in Members.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("member-join")
			p := t.peer("p1")
			p.join(a)
			r := c.record(seq, "the join of p1", func(f fields) bool {
				list, _ := f["Members"].([]any)
				for _, m := range list {
					if m.(map[string]any)["Name"] == "p1" {
						return true
					}
				}
				return false
			})
			t.equal("Event", r["Event"], any("member-join"))
		}},
	{"4", "stream-of-queries", dropIn, inSubscriptions,
		"The record of a query has the Event query, its Name and Payload, and an ID that starts at 1.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("query")
			a.client().request("query", fields{"Name": "up", "Payload": []byte("x"), "Timeout": int64(time.Second)})
			r := c.record(seq, "the query", func(f fields) bool { return f["Name"] == "up" })
			t.equal("Event", r["Event"], any("query"))
			t.equal("ID", numberOf(r["ID"]), int64(1))
			t.equal("Payload", r["Payload"], any([]byte("x")))
		}},
	{"4", "stream-filter-by-name", dropIn, inSubscriptions,
		"A stream with the filter user:b gets no events with other names.", func(t *trial) {
			a := t.agent()
			c := a.client()
			c.stream("user:b")
			for _, name := range []string{"a", "b"} {
				a.client().ok("event", fields{"Name": name, "Coalesce": false})
			}
			var h replyHeader
			var f fields
			c.read(&h)
			c.read(&f)
			t.equal("name of the first record", f["Name"], any("b"))
		}},
	{"4", "stream-filter-by-empty-name", dropIn, inSubscriptions,
		`A stream with the filter "user:" gets user events with any name.`, func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("user:")
			a.client().ok("event", fields{"Name": "deploy", "Coalesce": false})
			c.record(seq, "the event", func(f fields) bool { return f["Name"] == "deploy" })
		}},
	{"4", "empty-payload-is-nil", dropIn, inFraming,
		"In the record of an event without a payload, Payload is nil or an empty binary value.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("user")
			a.client().ok("event", fields{"Name": "deploy", "Payload": []byte{}, "Coalesce": false})
			r := c.record(seq, "the event", func(f fields) bool { return f["Name"] == "deploy" })
			payload, isBinary := r["Payload"].([]byte)
			isEmpty := r["Payload"] == nil || (isBinary && len(payload) == 0)
			t.expect(isEmpty, "nil or an empty binary value", r["Payload"])
		}},
	{"4", "stream-of-everything", dropIn, inSubscriptions,
		"Streams with an empty filter and with the filter * get user events.", func(t *trial) {
			a := t.agent()
			for _, kind := range []string{"*", ""} {
				c := a.client()
				seq := c.stream(kind)
				a.client().ok("event", fields{"Name": "ev" + kind, "Coalesce": false})
				c.record(seq, "the event", func(f fields) bool { return f["Name"] == "ev"+kind })
			}
		}},
	{"3", "stream-exists", dropIn, inSubscriptions,
		`A second stream with the same Seq gets the error "Stream with given sequence exists".`, func(t *trial) {
			c := t.sharedAgent().client()
			c.write(fields{"Command": "stream", "Seq": 50}, fields{"Type": "user:none"})
			t.equal("error", c.header(50), "")
			c.write(fields{"Command": "stream", "Seq": 50}, fields{"Type": "user:none"})
			t.equal("error", c.header(50), "Stream with given sequence exists")
			c.open()
		}},
	{"4", "stop-ends-a-stream", dropIn, inSubscriptions,
		"After a stop with the Seq of a stream, that stream gets no more records.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.stream("user")
			c.ok("stop", fields{"Stop": seq})
			a.client().ok("event", fields{"Name": "deploy", "Coalesce": false})
			a.awaitOutput("Received event: user-event: deploy")
			c.quietFor(300 * time.Millisecond)
		}},
	{"4", "two-streams-get-an-event-each", dropIn, inSubscriptions,
		"An event that matches two streams of a connection is sent once for each.", func(t *trial) {
			a := t.agent()
			c := a.client()
			first := c.stream("user")
			second := c.stream("user:deploy")
			a.client().ok("event", fields{"Name": "deploy", "Coalesce": false})
			seen := map[uint64]int{}
			for range 2 {
				var h replyHeader
				var f fields
				c.read(&h)
				c.read(&f)
				seen[h.Seq]++
			}
			t.equal("records by stream", seen, map[uint64]int{first: 1, second: 1})
		}},
	{"4", "monitor-begins-with-the-past", dropIn, inSubscriptions,
		"A monitor gets the earlier lines of the log, and then new ones.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.request("monitor", fields{"LogLevel": "info"})
			t.equal("error", c.header(seq), "")
			r := c.record(seq, "the first line", func(f fields) bool { return strings.Contains(f["Log"].(string), "Serf agent starting") })
			t.matches("line", r["Log"].(string), `\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[INFO\] agent: Serf agent starting`)
			a.client()
			c.record(seq, "a live line", func(f fields) bool { return strings.Contains(f["Log"].(string), "Accepted client") })
		}},
	{"4", "monitor-filters-by-level", dropIn, inSubscriptions,
		"A monitor with the level WARN gets no lines of lower levels.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.request("monitor", fields{"LogLevel": "WARN"})
			t.equal("error", c.header(seq), "")
			a.client().ok("event", fields{"Name": "x", "Coalesce": false})
			c.quietFor(300 * time.Millisecond)
		}},
	{"4", "monitor-sees-more-than-the-console", dropIn, inSubscriptions,
		"A monitor with the level DEBUG gets such lines even if the agent's log_level is warn.", func(t *trial) {
			a := t.agent("-log-level=warn")
			c := a.client()
			seq := c.request("monitor", fields{"LogLevel": "DEBUG"})
			t.equal("error", c.header(seq), "")
			a.client().ok("event", fields{"Name": "x", "Coalesce": false})
			c.record(seq, "a DEBUG line", func(f fields) bool { return strings.Contains(f["Log"].(string), "[DEBUG]") })
			t.containsNot("console", a.stdout.String(), "[DEBUG]")
		}},
	{"3", "monitor-exists", dropIn, inSubscriptions,
		`A second monitor on a connection gets the error "Monitor already exists".`, func(t *trial) {
			c := t.agent("-log-level=err").client()
			c.ok("monitor", fields{"LogLevel": "err"})
			t.equal("error", c.call("monitor", fields{"LogLevel": "err"}), "Monitor already exists")
			c.open()
		}},
	{"4", "stop-ends-a-monitor", dropIn, inSubscriptions,
		"After a stop with the Seq of a monitor, the connection can start another one.", func(t *trial) {
			a := t.agent()
			c := a.client()
			seq := c.request("monitor", fields{"LogLevel": "err"})
			t.equal("error", c.header(seq), "")
			c.ok("stop", fields{"Stop": seq})
			c.ok("monitor", fields{"LogLevel": "err"})
		}},
}
