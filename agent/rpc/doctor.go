package rpc

import (
	"context"
	"sync/atomic"

	"serf/agent/doctor"
	"serf/agent/internal/control"
)

// Doctor executes the command doctor. *doctor.Doctor implements it.
type Doctor interface {
	// Start starts a run. The channel is closed at its end, also when ctx ends.
	Start(ctx context.Context, o doctor.Options) (<-chan doctor.Check, error)
}

var _ Doctor = (*doctor.Doctor)(nil)

// runDoctor starts a run and sends its findings as they arrive.
func (c *conn) runDoctor(seq uint64, o doctor.Options) error {
	ctx, cancel := context.WithCancel(c.ctx)
	checks, err := c.server.cfg.Doctor.Start(ctx, o)
	if failed := c.reply(seq, errorText(err)); err != nil || failed != nil {
		cancel()
		return failed
	}
	c.start(seq, control.RunDoctor, new(atomic.Int64), func(ctx context.Context) error {
		defer cancel()
		for check := range checks {
			if ctx.Err() != nil {
				return nil
			}
			if err := c.sendCheck(seq, check); err != nil {
				return err
			}
		}
		if c.ctx.Err() != nil {
			return nil // the run was canceled, and its findings must not look complete
		}
		return c.sendCheck(seq, doctor.Check{}) // the end
	})
	return nil
}

func (c *conn) sendCheck(seq uint64, check doctor.Check) error {
	return c.record(seq, noLoss, func(p *chunkWriter) { p.buf = appendMessage(p.buf, check) })
}

// Doctor makes the agent look for the causes of trouble. It calls found with each finding as it
// arrives.
func (c *Client) Doctor(ctx context.Context, o doctor.Options, found func(doctor.Check)) error {
	ctx, cancel := c.limit(ctx, true)
	defer cancel()
	r := newRecords(answersMax, isLastCheck) // each member can have findings
	defer r.ignore()
	if err := c.begin(ctx, request{command: "doctor", body: encode(o), records: r}); err != nil {
		return err
	}
	for {
		check, _, err := nextRecord[doctor.Check](ctx, c, r)
		if err != nil || check == (doctor.Check{}) {
			return err
		}
		found(check)
	}
}

func isLastCheck(body []byte) bool {
	check, err := decode[doctor.Check](body)
	return err == nil && check == (doctor.Check{})
}
