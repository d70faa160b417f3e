package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent/rpc"
	"serf/agent/shared/valuetable"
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

// value returns the text of a value if it is a plain word, and otherwise fallback. The word may
// contain the colons and slashes of an address or a path.
func (p *page) value(name, fallback string) (string, error) {
	if err := valuetable.Check(name, ""); err != nil {
		return "", err
	}
	values := p.input[valuesKey].values
	if values == nil { // the default would switch maintenance off whenever the agent is down
		return "", errNoValues
	}
	text := values[name]
	p.values[name] = text
	if text != "" && !isWord(strings.NewReplacer(":", "_", "/", "_").Replace(text)) {
		p.badValues[name] = text
		return fallback, nil
	}
	return cmp.Or(text, fallback), nil
}

// reportBadValues logs the values that p has replaced by their defaults.
func (r *renderer) reportBadValues(p *page) {
	var bad []string
	for _, name := range slices.Sorted(maps.Keys(p.badValues)) {
		bad = append(bad, fmt.Sprintf("%s=%q", name, p.badValues[name]))
	}
	var err error
	if len(bad) > 0 {
		err = errors.New("invalid value replaced by its default: " + strings.Join(bad, ", "))
	}
	r.log.set("bad values", levelWarn, err)
}

// valuesReading is the result of one request for the values.
type valuesReading struct {
	texts map[string]string // nil after an error
	err   error
}

func readValues(ctx context.Context, client *rpc.Client) valuesReading {
	values, err := client.Values(ctx, "")
	if err != nil {
		return valuesReading{err: fmt.Errorf("cannot get the values from the agent: %w", err)}
	}
	texts := make(map[string]string, len(values))
	for name, v := range values {
		texts[name] = v.Value
	}
	return valuesReading{texts: texts}
}

// valuesSource polls the values while a template uses them. It has its own connection, because the
// members must stay current while an agent waits for values or does not support them.
type valuesSource struct {
	readings chan valuesReading // nil unless it polls
	stop     context.CancelFunc
	group    sync.WaitGroup
	since    time.Time // when the polls began
	isRead   bool      // there has been a reading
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
		s.readings, k.state.Values = nil, nil // they would be outdated when a template next uses them
		k.log.drop("values")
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
	if r.err == nil && (k.state.Values == nil || !maps.Equal(r.texts, k.state.Values)) {
		k.state.Values, k.isOutdated, k.isUnsaved = r.texts, true, true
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
