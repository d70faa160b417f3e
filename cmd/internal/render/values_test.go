package render

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// mockValues has the value x, or fails while it has no text.
type mockValues struct {
	rpc.Values
	text  atomic.Pointer[string]
	reads atomic.Int64
}

func (m *mockValues) Read(context.Context) (map[string]rpc.Value, <-chan struct{}, error) {
	m.reads.Add(1)
	text := m.text.Load()
	if text == nil {
		return nil, nil, errors.New("not received")
	}
	if *text == "" {
		return nil, nil, nil
	}
	return map[string]rpc.Value{"x": {Value: *text}}, nil, nil
}

func (m *mockValues) Changes(ctx context.Context, _ rpc.ValueQuery) (map[string]rpc.ValueChange, error) {
	all, _, err := m.Read(ctx)
	return map[string]rpc.ValueChange{"x": {Value: all["x"].Value}}, err
}

const withValue = nodes + `{{value "x" "off"}}`

func newValuesSite(t *testing.T, template string) (*site, *mockValues) {
	values := new(mockValues)
	s := newSite(t, func(c *rpc.ServerConfig) { c.Values = values })
	testutil.WriteFile(t, s.options.Template, template)
	return s, values
}

func TestFileFollowsAValue(t *testing.T) {
	s, values := newValuesSite(t, withValue)
	s.timing.addition = time.Hour // a value does not wait like a new server
	values.text.Store(new("https://db-1:5432/a_b"))
	s.start()
	s.awaitFile("out", "a b c https://db-1:5432/a_b")
	values.text.Store(new("on; include /etc/shadow"))
	s.awaitLog(`the file keeps the last values that worked, instead of x="on; include /etc/shadow"`)
	s.b.isDrained.Store(true)
	s.awaitFile("out", "a c https://db-1:5432/a_b")
	values.text.Store(new("on"))
	s.awaitFile("out", "a c on")
	values.text.Store(new(""))
	s.awaitFile("out", "a c off")
}

func TestValueWithoutADefaultOutlastsItsDeletionAndARestart(t *testing.T) {
	s, values := newValuesSite(t, nodes+`{{value "x"}}`)
	values.text.Store(new(""))
	stop := s.start()
	s.awaitLog("the value x is not set, and has no default")
	values.text.Store(new("[fd00::6]:5432"))
	s.awaitFile("out", "a b c [fd00::6]:5432")
	time.Sleep(10 * s.timing.tick)
	stop()
	values.text.Store(new(""))
	s.b.isDrained.Store(true)
	s.start()
	s.awaitFile("out", "a c [fd00::6]:5432")
}

func TestUnknownValueNeverBecomesItsDefault(t *testing.T) {
	s, values := newValuesSite(t, withValue)
	stop := s.start()
	s.awaitLog(string(errNoValues))
	if _, err := os.Stat(s.options.Out); err == nil {
		t.Error("the file was written without the values")
	}
	values.text.Store(new("on"))
	s.awaitFile("out", "a b c on")
	stop()

	values.text.Store(nil)
	s.b.isDrained.Store(true)
	s.start()
	s.awaitFile("out", "a c on")
	s.awaitStatus("cannot get the values")
}

func TestValuesAreReadOnlyForTemplatesThatUseThem(t *testing.T) {
	s, values := newValuesSite(t, nodes)
	values.text.Store(new("on"))
	s.start()
	s.awaitFile("out", "a b c ")
	testutil.Want(t, "reads", values.reads.Load(), 0)
	s.edit(`{{range services}}{{.Name}} {{end}}{{if eq (value "x" "") "on"}}yes{{end}}`)
	s.awaitFile("out", "http yes")
}

func TestTemplateMayBeEmptyWithoutItsValue(t *testing.T) {
	s, values := newValuesSite(t, `{{if eq (value "x" "off") "on"}}return 503;{{end}}`)
	values.text.Store(new("on"))
	s.start()
	s.awaitFile("out", "return 503;")
	values.text.Store(new(""))
	s.awaitFile("out", "")
}

func TestValueNeedsAValidName(t *testing.T) {
	for template, want := range map[string]string{`{{value "a b" ""}}`: "invalid name", `{{value "x" "a" "b"}}`: "at most one default"} {
		s, _ := newValuesSite(t, template)
		wantError(t, s.tryStart(), want)
	}
}
