package probe

func (pr *Prober) NextTarget() (uint32, bool) { return pr.nextTarget() }

func (pr *Prober) NextProbeAt() int64 { return pr.nextProbeAt() }
