package experiment

import (
	"time"

	"serf/sim/experiment/internal/report"

	"serf/sim"
)

// loadParts is the number of parts into which a measurement of the load is divided. Their variation
// gives the confidence interval.
const loadParts = 20

// load measures what members send.
type load struct {
	world          *sim.World
	members        int // without replacements
	begin          time.Duration
	before         sim.Counts    // at the start
	last           sim.Counts    // at the end of the last part
	packets, bytes report.Sample // per second, for each part
}

// beginLoad starts to measure the load.
func beginLoad(w *sim.World) *load {
	return &load{world: w, members: w.Hosts(), begin: w.Now(), before: w.Counts(), last: w.Counts()}
}

// beginSteadyLoad is like beginLoad, for a load that is the same all the time d. The figures have
// confidence intervals.
func beginSteadyLoad(w *sim.World, d time.Duration) *load {
	l := beginLoad(w)
	part := max(time.Second, d/loadParts)
	for k := range loadParts {
		w.At(time.Duration(k+1)*part, func() { l.endPart(part) })
	}
	return l
}

func (l *load) endPart(took time.Duration) {
	now := l.world.Counts()
	l.packets.Add(float64(now.Packets-l.last.Packets) / took.Seconds())
	l.bytes.Add(float64(now.WireBytes-l.last.WireBytes) / took.Seconds())
	l.last = now
}

// figures returns the load of one member from the start until the given time. after contains the
// counters at that time.
func (l *load) figures(until time.Duration, after sim.Counts) []Figure {
	each := (until - l.begin).Seconds() * float64(l.members)
	figure := func(s *report.Sample, total uint64, name, unit string) Figure {
		f := Figure{Name: name, Value: float64(total) / each, Unit: unit}
		if sure := s.Figure("", ""); sure.Bounded() {
			half := (sure.High - sure.Low) / 2 / float64(l.members)
			f.Low, f.High = max(0, f.Value-half), f.Value+half
		}
		return f
	}
	return []Figure{
		figure(&l.packets, after.Packets-l.before.Packets, "packets a member sends", "1/s").
			As("packets", "packets sent by each member"),
		figure(&l.bytes, after.WireBytes-l.before.WireBytes, "what it sends in packets, with IP and UDP headers", "B/s").
			As("packet_bytes", "bytes sent in packets, with IP and UDP headers"),
	}
}

// streamFigure returns the traffic in streams of one member.
func streamFigure(bytesPerSecond float64) Figure {
	return Figure{Name: "what it sends in streams", Value: bytesPerSecond, Unit: "B/s"}.As("stream_bytes", "bytes sent in streams")
}
