package experiment

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/sim"
)

var keysScenario = Scenario{
	Name: "keys", Synopsis: "the encryption key is rotated repeatedly: time until all members use only the new one",
	For: 10 * time.Minute, Run: runKeys,
}

// keysPause is the time between two key rotations.
const keysPause = 10 * time.Second

func runKeys(ctx context.Context, p Params) (*Report, error) {
	p.encrypted = true
	r := &Report{Name: "keys", Title: "Key rotation", Setting: p.setting(), Seed: p.seed()}
	w, err := p.world(ctx)
	if err != nil {
		return nil, err
	}
	t := p.watch(w)
	p.applyInitialFaults(w)
	p.expect(w, p.For)
	var took report.Sample
	var begun time.Duration
	var isRotating bool
	var rotation *sim.Rotation
	next := func() {
		begun, isRotating = w.Now(), true
		rotation.Begin()
	}
	rotation = sim.NewRotation(w, rand.New(rand.NewPCG(p.Seed, randomStream("key"))), harness.Key, func() {
		took.Add((w.Now() - begun).Seconds())
		isRotating = false
		w.At(keysPause, next)
	})
	begin, before := w.Now(), w.Counts()
	next()
	if !p.run(ctx, w, p.For, "replacing keys") {
		r.Partial = fmt.Sprintf("after %v and %d keys", w.Now()-begin, rotation.Finished)
	}
	r.Hash = w.Hash()
	r.Figures = []Figure{
		took.SlowestFigure("until a key is installed, used and the old one removed everywhere", "s").
			As("rotation", "until all members use only the new key"),
		took.NineInTen("of nine in ten", "s").As("rotation_p90", "until all members use only the new key, 90th percentile"),
		Figure{Name: "keys replaced", Value: float64(rotation.Finished)}.As("rotations", "key rotations"),
		Figure{Name: "steps that were repeated, since a member was missing or did not answer", Value: float64(rotation.Retries)}.
			As("rotation_retries", "steps retried because members did not respond"),
		Figure{Name: "packets that could not be read for want of a key", Value: float64(w.Counts().Unreadable - before.Unreadable)}.
			As("unreadable", "packets that could not be decrypted"),
	}
	r.Distributions = []Distribution{took.Distribution("Until a key is replaced", "s", len(took.Values)).As("rotation", "Time of a key rotation")}
	if p.schedule.lostHost() {
		r.Notes = append(r.Notes, "A fault removed a member for good, so no further rotation can "+
			"finish. Unlike serf keys -rotate, this scenario also waits for members that have left.")
	}
	// If a member stays down until the end, only the fast rotations before its crash have a time.
	if isRotating && (len(took.Values) == 0 || (w.Now()-begun).Seconds() > slices.Max(took.Values)) {
		r.Notes = append(r.Notes, report.UnfinishedRotationNote)
	}
	p.finish(r, t)
	return r, nil
}
