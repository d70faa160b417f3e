package render

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"time"

	"serf/agent/rpc"
	"serf/membership/valuetable"
)

// This file has the template function "value".

const (
	// valuesKey is the key of the values in lists. No service can have this name.
	valuesKey = "(values)"
	// valuesBackoffPolls is the number of poll intervals between requests to an agent that has
	// rejected one. An agent without values logs an error for each.
	valuesBackoffPolls = 5

	errNoValues unknownList = "the agent has not sent the values yet, and none are stored"
)

func (l *layout) usesValues() bool { return l != nil && l.functions["value"] }

// value returns the text of a value. Only a name that is not set gives the default, if there is
// one.
func (p *page) value(name string, fallback ...string) (string, error) {
	if err := valuetable.Check(name, ""); err != nil {
		return "", err
	}
	l := p.input[valuesKey]
	switch {
	case len(fallback) > 1:
		return "", errors.New("want a name and at most one default")
	case l.values == nil: // the default would switch maintenance off whenever the agent is down
		return "", errNoValues
	}
	text := l.values[name]
	p.values[name] = text
	switch {
	case text != "" && !isPrintable(text):
		return "", badValue{name, "has other characters than letters, digits and -._:/+@"}
	case text != "":
		return text, nil
	case len(fallback) == 1:
		return fallback[0], nil
	case l.isSample:
		return "192.0.2.1", nil
	}
	return "", badValue{name, "is not set, and has no default"}
}

// badValue is the error for a value that cannot be printed.
type badValue struct{ name, why string }

func (e badValue) Error() string { return "the value " + e.name + " " + e.why }

// Unwrap makes an edited template wait for the value, as for a list.
func (e badValue) Unwrap() error { return unknownList(e.Error()) }

// isPrintable reports whether text is a word, an address, a path or a version. Those cannot change
// the structure of a file.
func isPrintable(text string) bool {
	_, err := netip.ParseAddrPort(text) // with the brackets of IPv6; a zone can have any text
	return (err == nil && !strings.Contains(text, "%")) || isWord(strings.NewReplacer(":", "_", "/", "_", "+", "_", "@", "_").Replace(text))
}

// valuesFailure is the error of a template that had asked for values.
type valuesFailure struct {
	error
	tried map[string]string
}

func (f *valuesFailure) Unwrap() error { return f.error }

// valuesReading is the result of one request for the values.
type valuesReading struct {
	texts   map[string]string // nil after an error
	changes map[string]rpc.ValueChange
	err     error
}

func readValues(ctx context.Context, client *rpc.Client) valuesReading {
	values, err := client.ReadValues(ctx, rpc.ValueQuery{})
	if err != nil {
		return valuesReading{err: fmt.Errorf("cannot get the values from the agent: %w", err)}
	}
	texts := make(map[string]string, len(values))
	for name, v := range values {
		if v.Value != "" {
			texts[name] = v.Value
		}
	}
	return valuesReading{texts: texts, changes: values}
}

// valuesSource polls the values while a template uses them. It has its own connection, because the
// members must stay current while an agent waits for values or does not support them.
type valuesSource struct {
	readings chan valuesReading // nil unless it polls
	stop     context.CancelFunc
	group    sync.WaitGroup
	since    time.Time // when the polls began
	isRead   bool      // there has been a reading
	held     heldValues
}

// followValues starts or stops the polls as the templates require.
func (k *keeper) followValues(ctx context.Context) {
	s := &k.values
	switch isUsed := k.layout.usesValues() || k.candidate.usesValues(); {
	case isUsed && s.readings == nil:
		readings := make(chan valuesReading, 1)
		ctx, s.stop = context.WithCancel(ctx)
		s.readings, s.since = readings, time.Now()
		s.group.Go(func() { pollValues(ctx, k.options.Connect, k.timing.poll, readings) })
	case !isUsed:
		if s.readings != nil {
			s.stop()
		}
		s.readings, s.held, k.state.Values, k.state.Worked = nil, heldValues{}, nil, nil // they would be outdated when a template next uses them
		k.log.drop("values")
		k.log.drop("held values")
	}
}

// awaitsValues reports whether the first page waits for the values. Stored ones may be outdated, so
// they do only if the agent is slow.
func (k *keeper) awaitsValues() bool {
	isSlow := time.Since(k.values.since) >= k.timing.poll
	return k.layout.usesValues() && !k.values.isRead && (k.state.Values == nil || !isSlow)
}

func (k *keeper) acceptValues(r valuesReading) {
	k.values.isRead = true
	if k.reading.view.Connection != 0 || r.err == nil { // otherwise the log already says why
		k.log.set("values", levelErr, r.err)
	}
	if r.err == nil && (k.state.Values == nil || !maps.Equal(r.changes, k.valueChanges) || k.valueChanges == nil) {
		k.state.Values, k.valueChanges, k.isOutdated, k.isUnsaved = r.texts, r.changes, true, true
	}
}

func pollValues(ctx context.Context, connect func(context.Context) (*rpc.Client, error), interval time.Duration, readings chan valuesReading) {
	for delay := time.Duration(0); sleep(ctx, delay); {
		client, err := connect(ctx)
		r := valuesReading{err: wrap(err, "cannot get the values from the agent")}
		if err == nil {
			for r = readValues(ctx, client); r.err == nil; r = readValues(ctx, client) {
				replace(readings, r)
				sleep(ctx, interval)
			}
			_ = client.Close()
		}
		if ctx.Err() == nil {
			replace(readings, r)
		}
		delay = interval
		if isRejection(r.err) {
			delay *= valuesBackoffPolls
		}
	}
}
