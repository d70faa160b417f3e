package experiment

import (
	"fmt"
	"time"

	"serf/sim"
	"serf/sim/experiment/internal/harness"
)

// Progress describes What a run is doing, and the share that is Done: from 0 to 1, and 0 if it is
// unknown.
type Progress = harness.Progress

// phase is one part of a run. It covers a period of virtual time and a share of the total progress.
type phase struct {
	world      *sim.World
	begin, end time.Duration
	from, to   float64
}

// expect announces that the next part of the run takes the virtual time d in w.
func (p *Params) expect(w *sim.World, d time.Duration) {
	if p.phase.to == 0 {
		p.phase.to = 1
	}
	p.phase.world, p.phase.begin, p.phase.end = w, w.Now(), w.Now()+max(d, 1)
}

// part limits the next phase to the given range of the total progress.
func (p *Params) part(from, to float64) { p.phase = phase{from: from, to: to} }

func (p *Params) progress(w *sim.World, format string, args ...any) {
	if p.Progress == nil {
		return
	}
	now := Progress{What: fmt.Sprintf(format, args...), Done: p.phase.from}
	if f := &p.phase; f.world == w {
		share := float64(w.Now()-f.begin) / float64(f.end-f.begin)
		now.Done = f.from + (f.to-f.from)*min(1, share)
	}
	p.Progress(now)
}
