package experiment

import (
	"serf/sim/experiment/internal/study"
)

// Study compares many runs with published results or with each other. For its fields and methods,
// see "go doc -all serf/sim/experiment/internal/study".
type Study = study.Study

// Setup configures a study. Zero fields select the defaults of the study.
type Setup = study.Setup

// SizeMin is the smallest cluster size of a study.
const SizeMin = study.SizeMin

// Studies returns all studies, in the order in which to list them.
func Studies() []Study { return study.All() }

// FindStudy returns the study with the given name.
func FindStudy(name string) (Study, bool) { return study.Find(name) }
