package runtest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

// WithheldStart runs deploy on n1 if it has the role web, and returns the start without sending it.
func (w *World) WithheldStart() (start *wire.Request) {
	c := w.Command("deploy", "n1").OnStart(func(q *wire.Request, _ func(*wire.Request) *wire.Reply) *wire.Reply {
		start = q
		return wire.Refusal(wire.Denied, "withheld")
	})
	c.Tags = map[string]string{"role": "web"}
	c.Want("n1 denied: withheld")
	return start
}

// Trial is a command with its results. It implements Signer and Observer.
type Trial struct {
	runcmd.Command
	World   *World
	SSHKeys []sshsigtest.Key
	// Intercept, if set, plays the agent for each request. pass sends a request to its member. With
	// a nil result, the command gets no reply.
	Intercept func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply

	SignErr       error
	SignedBy      []string // fingerprints
	Results       map[string]runcmd.Result
	FinishedAfter map[string]time.Duration
	Began         time.Time
	Observed      []string // "signed NAME FINGERPRINT" and "started MEMBER"
	Followed      []string // "MEMBER > PROGRESS" and "MEMBER OMITTED OUTPUT"
}

// Command returns a command that runs a handler on members, or else on all, with the payload v1.
func (w *World) Command(name string, members ...string) *Trial {
	c := &Trial{World: w, SSHKeys: []sshsigtest.Key{w.Alice}, Results: map[string]runcmd.Result{}, FinishedAfter: map[string]time.Duration{}}
	c.Command = runcmd.Command{Name: name, Payload: []byte("v1"), Members: map[string]string{}, Signer: c, Observer: c, Relay: c.Forward, List: w.List}
	for _, m := range w.Agents[0].Members() {
		if len(members) == 0 || slices.Contains(members, m.Name) {
			c.Members[m.Name] = m.Status.String()
		}
	}
	return c
}

func (c *Trial) Forward(ctx context.Context, member string, body []byte) ([]byte, error) {
	if c.Intercept == nil || member == "" {
		return c.World.Relay(ctx, member, body), ctx.Err()
	}
	q, err := wire.Decode[wire.Request](body)
	if r := c.Intercept(&q, func(q *wire.Request) *wire.Reply { return c.World.Send(q.Member, q) }); r != nil {
		return wire.Encode(wire.Relayed{Reply: wire.Encode(r)}), err
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// OnStart makes f play the agent for starts only.
func (c *Trial) OnStart(f func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply) *Trial {
	c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
		if q.Step != wire.StepStart {
			return pass(q)
		}
		return f(q, pass)
	}
	return c
}

func (c *Trial) Keys(context.Context) (fingerprints []string, choose bool) {
	for _, k := range c.SSHKeys {
		fingerprints = append(fingerprints, k.Fingerprint())
	}
	return fingerprints, true
}

func (c *Trial) Sign(_ context.Context, fingerprint, namespace string, message []byte) ([]byte, error) {
	c.SignedBy = append(c.SignedBy, fingerprint)
	key := c.SSHKeys[slices.IndexFunc(c.SSHKeys, func(k sshsigtest.Key) bool { return k.Fingerprint() == fingerprint })]
	return key.SignFile(namespace, message), c.SignErr
}

func (c *Trial) Signed(name, key string) { c.Observed = append(c.Observed, "signed "+name+" "+key) }
func (c *Trial) Started(member string)   { c.Observed = append(c.Observed, "started "+member) }

func (c *Trial) Progress(member, text string) { c.Followed = append(c.Followed, member+" > "+text) }

func (c *Trial) Output(member string, omitted int64, output []byte) {
	c.Followed = append(c.Followed, fmt.Sprintf("%s %d %.20s", member, omitted, output))
}

func (c *Trial) Relapsed(r runcmd.Result) {
	if before := c.Results[r.Member]; before.Outcome != wire.OK || strings.HasPrefix(before.Detail, "was ok") {
		c.World.T.Errorf("%s has relapsed after %+v", r.Member, before)
	}
	c.Results[r.Member] = r
}

func (c *Trial) Finished(r runcmd.Result) {
	if _, twice := c.Results[r.Member]; twice {
		c.World.T.Errorf("%s has two outcomes", r.Member)
	}
	c.Results[r.Member], c.FinishedAfter[r.Member] = r, time.Since(c.Began)
}

// Want runs the command and checks its outcomes, "MEMBER OUTCOME[: DETAIL]", sorted by member.
func (c *Trial) Want(want ...string) {
	c.World.T.Helper()
	c.Began = time.Now()
	if err := c.Run(c.World.T.Context()); err != nil {
		c.World.T.Errorf("run: %v", err)
	}
	c.WantResults(want...)
}

func (c *Trial) WantResults(want ...string) {
	c.World.T.Helper()
	var got []string
	for _, name := range slices.Sorted(maps.Keys(c.Results)) {
		r := c.Results[name]
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s %s: %s", name, r.Outcome, r.Detail), ": "))
	}
	if !slices.Equal(got, want) {
		c.World.T.Errorf("outcomes\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// WantFinished checks that a member had its outcome after about the duration d.
func (c *Trial) WantFinished(member string, d time.Duration) {
	c.World.T.Helper()
	if got := c.FinishedAfter[member]; got < d || got > d+time.Second {
		c.World.T.Errorf("%s had its outcome after %v, want %v", member, got, d)
	}
}
