// Package sweep numbers the runs of a scenario or study, and runs, resumes, merges and summarizes
// them in shards. All its progress is in the files of results. It does not know what a parameter
// means or how a run works: it gets that from Scenarios and study.Runs.
package sweep

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"serf/sim/experiment/internal/setting"
	"serf/sim/experiment/internal/study"
)

// Sweep runs a scenario with every combination of the given parameter values and random seeds.
// Alternatively, it runs a study, with one point for each run of the study.
//
// Parse guarantees that a Sweep has either a scenario or a study, that all values are valid,
// and that no list contains a value twice. Fields without a meaning for studies are empty in a
// study.
//
// The JSON form is the first line of the results, which Done compares byte by byte. A change of the
// order or the JSON names of the fields therefore keeps existing sweeps from being resumed. For the
// same reason, a new field needs omitempty.
type Sweep struct {
	Scenario string `json:"scenario,omitempty"`
	Study    string `json:"study,omitempty"`
	Seeds    string `json:"seeds"` // in the format of ParseSeeds; one seed for a study
	// Runs and Full are the fields of study.Setup for a study. Its cluster sizes are in Nodes.
	Runs int  `json:"runs,omitempty"`
	Full bool `json:"full,omitempty"`

	// Each of Scenarios.Parameters needs a field here whose JSON name is the parameter's name. axes
	// finds the field by reflection.
	Nodes       values `json:"nodes,omitempty"`
	Profile     values `json:"profile,omitempty"`
	Loss        values `json:"loss,omitempty"`
	Latency     values `json:"latency,omitempty"`
	For         values `json:"for,omitempty"`
	LatencyTail values `json:"latency-tail,omitempty"`
	Duplicate   values `json:"duplicate,omitempty"`
	Reorder     values `json:"reorder,omitempty"`
	Refuse      values `json:"refuse,omitempty"`
	PacketLimit values `json:"packet-limit,omitempty"`
	Skew        values `json:"skew,omitempty"`
	Zones       values `json:"zones,omitempty"`
	ZoneLatency values `json:"zone-latency,omitempty"`
	Faults      values `json:"faults,omitempty"`
	Set         values `json:"set,omitempty"`
	Formed      values `json:"formed,omitempty"`
	NameBytes   values `json:"name-bytes,omitempty"`
	TagBytes    values `json:"tag-bytes,omitempty"`
	EventRate   values `json:"event-rate,omitempty"`
	EventBytes  values `json:"event-bytes,omitempty"`
	Bandwidth   values `json:"bandwidth,omitempty"`
	HashiCorp   values `json:"hashicorp,omitempty"`
	// Charts stores the charts over time of each point, which takes about 50 kB per point.
	Charts bool `json:"charts,omitempty"`

	settings []axis // protocol parameters with a list of their own, sorted by name
	known    *Scenarios
	scenario Scenario
	from, to uint64      // random seeds
	study    *study.Runs // nil for a scenario
}

// Limits of a sweep.
const (
	sweepBytesMax = 1 << 20 // size of the sweep file
	pointsMax     = 10_000_000
	valuesMax     = 1000 // values of one parameter
)

// values lists the values of a parameter. In JSON, it is a single value or an array, and each value
// is a string, a number, true or false.
type values []string

// UnmarshalJSON implements json.Unmarshaler.
func (v *values) UnmarshalJSON(b []byte) error {
	var list []json.RawMessage
	if err := json.Unmarshal(b, &list); err != nil {
		list = []json.RawMessage{b}
	}
	if len(list) > valuesMax {
		return fmt.Errorf("%d values for one parameter exceed the limit of %d", len(list), valuesMax)
	}
	*v = nil
	for _, item := range list {
		var text string
		var number json.Number
		var yes bool
		if json.Unmarshal(item, &text) != nil {
			switch {
			case json.Unmarshal(item, &yes) == nil:
				text = strconv.FormatBool(yes)
			case json.Unmarshal(item, &number) == nil:
				text = number.String()
			default:
				return fmt.Errorf("%s is not a string, a number, true or false", item)
			}
		}
		*v = append(*v, text)
	}
	return nil
}

// axis is a parameter of a sweep with its values.
type axis struct {
	*Parameter
	values *values
}

// axes returns all parameters in the order in which points are numbered. The last parameter varies
// fastest, except for the random seed, which varies even faster.
func (s *Sweep) axes() (list []axis) {
	for i := range s.known.Parameters {
		p := &s.known.Parameters[i]
		list = append(list, axis{p, reflect.ValueOf(s).Elem().Field(fieldOf[p.Name]).Addr().Interface().(*values)})
	}
	return append(list, s.settings...)
}

// fieldOf has the index of each field of Sweep, by its name in JSON.
var fieldOf = func() map[string]int {
	index := make(map[string]int)
	for f := range reflect.TypeFor[Sweep]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		index[name] = f.Index[0]
	}
	return index
}()

// list returns the values of the parameter, or its default if there are none.
func (a *axis) list() values {
	if len(*a.values) == 0 {
		return values{a.Fallback}
	}
	return *a.values
}

// Parse parses a sweep file. Missing parameters have the defaults of the scenario.
func Parse(r io.Reader, known *Scenarios) (*Sweep, error) {
	b, err := io.ReadAll(io.LimitReader(r, sweepBytesMax+1))
	if err != nil {
		return nil, fmt.Errorf("experiment: sweep: %w", err)
	}
	if len(b) > sweepBytesMax {
		return nil, fmt.Errorf("experiment: sweep: longer than %d bytes", sweepBytesMax)
	}
	var s Sweep
	if err := s.decodeStrictly(b, known); err != nil {
		return nil, fmt.Errorf("experiment: sweep: %w", err)
	}
	if err := s.complete(known); err != nil {
		return nil, fmt.Errorf("experiment: sweep: %w", err)
	}
	return &s, nil
}

// complete sets defaults and validates the sweep. The error lists all invalid values.
func (s *Sweep) complete(known *Scenarios) error {
	s.known, s.Seeds = known, cmp.Or(s.Seeds, "1")
	var err error
	if s.from, s.to, err = ParseSeeds(s.Seeds); err != nil {
		return fmt.Errorf("seeds: %w", err)
	}
	if s.Study != "" {
		return s.completeStudy()
	}
	if s.Runs != 0 || s.Full {
		return errors.New("runs and full are only for studies; use several seeds for a scenario")
	}
	var found bool
	s.scenario, found = known.Find(s.Scenario)
	if !found {
		return fmt.Errorf("unknown scenario %q; see serfsim list", s.Scenario)
	}
	var problems []error
	points := int64(s.to - s.from + 1)
	for _, a := range s.axes() {
		if len(*a.values) == 0 && a.Basic {
			*a.values = values{cmp.Or(a.Fallback, s.scenario.Duration().String())}
		}
		problems = append(problems, a.problems()...)
		points *= int64(len(a.list()))
		if points > pointsMax {
			problems = append(problems, fmt.Errorf("more than %d points", pointsMax))
			break
		}
	}
	if len(problems) == 0 {
		problems = append(problems, s.checkSetOnce(), s.checkTogether())
	}
	return errors.Join(problems...)
}

// checkedMax is the maximum number of combinations that are checked before a sweep starts. Points
// of others report the error themselves.
const checkedMax = 100

// checkTogether returns an error if a combination of values makes no sense.
func (s *Sweep) checkTogether() error {
	if len(s.Faults)+len(s.Zones)+len(s.Set)+len(s.EventBytes)+len(s.settings) == 0 {
		return nil
	}
	for i := range min(checkedMax, s.combinations()) {
		if err := s.scenario.Check(s.point(i * s.seeds())); err != nil {
			return err
		}
	}
	return nil
}

// problemsMax is the maximum number of invalid values reported for one parameter.
const problemsMax = 10

// problems returns an error for each invalid value, up to problemsMax.
func (a *axis) problems() (found []error) {
	for k, v := range *a.values {
		err := a.Check(v)
		if err == nil && slices.Contains((*a.values)[:k], v) {
			err = fmt.Errorf("%q is listed twice", v)
		}
		if err == nil {
			continue
		}
		if len(found) == problemsMax {
			return append(found, fmt.Errorf("%s: more invalid values", a.Name))
		}
		found = append(found, fmt.Errorf("%s: %w", a.Name, err))
	}
	return found
}

// Points returns the number of runs in the sweep. For a study, the first call plans the runs.
func (s *Sweep) Points() int {
	if s.study != nil {
		return s.study.Len()
	}
	return s.combinations() * s.seeds()
}

func (s *Sweep) seeds() int { return int(s.to - s.from + 1) }

func (s *Sweep) combinations() int {
	n := 1
	for _, a := range s.axes() {
		n *= len(a.list())
	}
	return n
}

// combination returns the values of combination i in the order of axes.
func (s *Sweep) combination(i int) []string {
	axes := s.axes()
	list := make([]string, len(axes))
	for k := len(axes) - 1; k >= 0; k-- {
		v := axes[k].list()
		list[k], i = v[i%len(v)], i/len(v)
	}
	return list
}

// point returns point i of a scenario.
func (s *Sweep) point(i int) Point {
	list, n := s.combination(i/s.seeds()), len(s.known.Parameters)
	p := Point{Seed: s.from + uint64(i%s.seeds()), Charts: s.Charts, Values: list[:n]}
	for k, a := range s.settings {
		p.Settings = append(p.Settings, setting.Setting{Name: a.Name, Value: list[n+k]})
	}
	return p
}

// variant names combination i by those parameters that have several values.
func (s *Sweep) variant(i int) string {
	var words []string
	list := s.combination(i)
	for k, a := range s.axes() {
		if len(a.list()) > 1 {
			words = append(words, a.Name+" "+list[k])
		}
	}
	return strings.Join(words, ", ")
}
