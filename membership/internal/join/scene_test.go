package join_test

import (
	"errors"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/join"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/swim"
)

var errRefused = errors.New("refused")

type scene struct {
	*parttest.Parts
	js *join.Joiner
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	js := join.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Events)
	return scene{p, &js}
}

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.js.Fire(s.Now)
		s.js.FireStateSync(s.Now)
		s.js.Finish(s.Now)
		return s.js.Deadline()
	})
}

// start starts the command 7 for the members from first to last.
func (s scene) start(first, last int, ignoreOld bool) {
	var targets []snapshot.JoinTarget
	for i := first; i <= last; i++ {
		targets = append(targets, parttest.Target(i))
	}
	s.js.Start(s.Now, 7, targets, ignoreOld)
}

func (s scene) end(x swim.Exchange, err error) {
	s.js.OnExchange(s.Now, &swim.Event{Exchange: x, Err: err})
	s.run(0)
}
