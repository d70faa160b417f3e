package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"serf/agent"
	"serf/agent/rpc"
)

const (
	// queryGrace is how long after its timeout a query may continue before the agent is
	// considered hung.
	queryGrace = 10 * time.Second
	// queryTimeoutMax is how long a query without a timeout may take. The agent chooses at most 40
	// s, for 65536 members on a WAN; queryGrace is added.
	queryTimeoutMax = time.Minute
)

// errQueryOverdue is the error for a query that does not end.
var errQueryOverdue = fmt.Errorf("the agent did not finish the query in time: %w", context.DeadlineExceeded)

// eachReply calls f for each reply until the query ends. If timeout is 0, the agent chooses how
// long it takes.
func (p *program) eachReply(ctx context.Context, timeout time.Duration, answers *rpc.Query, f func(rpc.Answer)) error {
	limit := queryTimeoutMax
	if timeout > 0 {
		limit = max(timeout, timeout+cmp.Or(p.shortWaits, queryGrace)) // the sum may overflow
	}
	if p.rpcTimeout > 0 {
		limit = timeout + p.rpcTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errQueryOverdue)
	defer cancel()
	for {
		a, err := answers.Next(ctx)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		f(a)
	}
}

// queryOutput prints the replies to one query: as text when they arrive, or as one JSON object at
// the end.
type queryOutput struct {
	w                io.Writer
	json             *queryJSON // nil for text
	acks             bool       // were requested
	terminal         bool       // w is a terminal
	acked, responded int
}

func (p *program) newQueryOutput(c *cli.Context) (*queryOutput, error) {
	switch format := c.String("format"); format {
	case "text":
		return &queryOutput{w: p.stdout, acks: !c.Bool("no-ack"), terminal: p.terminal || isTerminal(p.stdout)}, nil
	case "json":
		return &queryOutput{w: p.stdout, json: &queryJSON{Responses: map[string]string{}, Base64: map[string][]byte{}}}, nil
	default:
		return nil, failure("Invalid format: %s", format)
	}
}

// printf prints text, unless the output is JSON.
func (o *queryOutput) printf(format string, args ...any) {
	if o.json == nil {
		fmt.Fprintf(o.w, format, args...)
	}
}

// add prints a reply, or keeps it for the JSON.
func (o *queryOutput) add(a rpc.Answer) {
	switch {
	case o.json != nil:
		o.json.add(a)
	case a.Kind == agent.ReplyAck:
		o.acked++
		o.printf("Ack from '%s'\n", printable(a.From))
	default:
		o.responded++
		o.printf("Response from '%s': %s\n", printable(a.From), o.responseText(a.Payload))
	}
}

// responseText returns a response without one newline at the end. Its bytes change only for a
// terminal, where a member could otherwise clear the screen or overwrite other responses.
func (o *queryOutput) responseText(payload []byte) string {
	if o.terminal {
		return strings.Join(outputLines(0, payload), "\n")
	}
	return strings.TrimSuffix(string(payload), "\n")
}

func (o *queryOutput) printTotals() {
	if o.acks {
		o.printf("Total Acks: %d\n", o.acked)
	}
	o.printf("Total Responses: %d\n", o.responded)
}

// queryJSON has all replies. Acks and Responses are those of HashiCorp Serf, in which bytes that
// are not valid UTF-8 are replaced. Base64 holds such responses unchanged.
type queryJSON struct {
	Acks      []string
	Responses map[string]string
	Base64    map[string][]byte `json:",omitempty"`
}

func (j *queryJSON) add(a rpc.Answer) {
	if a.Kind == agent.ReplyAck {
		j.Acks = append(j.Acks, a.From)
		return
	}
	j.Responses[a.From] = string(a.Payload)
	if !utf8.Valid(a.Payload) {
		j.Base64[a.From] = a.Payload
	}
}
