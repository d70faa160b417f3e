package experiment

import (
	"serf/sim/experiment/internal/study"
)

// Study compares many runs with published results or with each other. It has these fields and
// methods:
//
//	Name, Synopsis string
//	RunsMax        int // the maximum number of runs for each measurement, over all sizes
//
//	Run(ctx context.Context, setup Setup) (*Report, error)
type Study = study.Study

// Setup configures a study. Zero fields select the defaults of the study.
//
//	Seed     uint64
//	Nodes    []int          // the cluster sizes
//	Runs     int            // for each measurement
//	Full     bool           // selects the scale of the published experiment, which takes longer
//	Settings Settings       // replace protocol parameters of the study
//	Workers  int            // the number of concurrent runs, which does not affect the results
//	Progress func(Progress) // called after each run, never concurrently; may be nil
type Setup = study.Setup

// SizeMin is the smallest cluster size of a study.
const SizeMin = study.SizeMin

// Studies returns all studies, in the order in which to list them.
func Studies() []Study { return study.All() }

// FindStudy returns the study with the given name.
func FindStudy(name string) (Study, bool) { return study.Find(name) }
