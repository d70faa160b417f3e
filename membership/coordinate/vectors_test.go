package coordinate

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// number is a float that may be given as NaN, +Inf or -Inf.
type number float64

func (n *number) UnmarshalJSON(b []byte) error {
	switch string(b) {
	case `"NaN"`:
		*n = number(math.NaN())
	case `"+Inf"`:
		*n = number(math.Inf(1))
	case `"-Inf"`:
		*n = number(math.Inf(-1))
	default:
		return json.Unmarshal(b, (*float64)(n))
	}
	return nil
}

// recordedCoordinate is a coordinate of the vectors. It can have any number of dimensions.
type recordedCoordinate struct {
	Vec                       []number
	Error, Adjustment, Height number
}

func (p *recordedCoordinate) coordinate(t *testing.T) Coordinate {
	t.Helper()
	if len(p.Vec) != Dimensions {
		t.Fatalf("got %d dimensions, want %d", len(p.Vec), Dimensions)
	}
	c := Coordinate{Error: float64(p.Error), Adjustment: float64(p.Adjustment), Height: float64(p.Height)}
	for i, x := range p.Vec {
		c.Vec[i] = float64(x)
	}
	return c
}

// sameBits reports whether a and b are equal, and distinguishes 0 and -0.
func sameBits(a, b Coordinate) bool { return bits(a) == bits(b) }

func bits(c Coordinate) (u [Dimensions + 3]uint64) {
	for i, x := range append(c.Vec[:], c.Error, c.Adjustment, c.Height) {
		u[i] = math.Float64bits(x)
	}
	return u
}

type vector struct {
	Name   string
	Config *struct {
		AdjustmentWindow int `json:"adjustment_window"`
	}
	Start *recordedCoordinate
	Steps []step
}

type step struct {
	Node     string
	Other    recordedCoordinate
	RTT      int64 `json:"rtt_ns"`
	Result   recordedCoordinate
	Distance *int64 `json:"distance_ns"`
	Rejected bool
	Draws    []float64

	A, B    recordedCoordinate
	Force   float64
	Raw     float64 `json:"raw_seconds"`
	RTTText string  `json:"rtt_text"`

	Sample, Filtered float64
	Forget           string
}

func vectors[T any](t testing.TB, file string) (vs []T) {
	t.Helper()
	testutil.ReadVectors(t, file, &vs)
	return vs
}

func vectorNamed(t *testing.T, name string) vector {
	t.Helper()
	for _, v := range vectors[vector](t, "coordinate.json") {
		if v.Name == name {
			return v
		}
	}
	t.Fatalf("no vector %s", name)
	return vector{}
}

// fixedDraws returns the given numbers, and fails the test when none is left.
type fixedDraws struct {
	t    *testing.T
	left []float64
}

func (d *fixedDraws) Float64() float64 {
	if len(d.left) == 0 {
		d.t.Fatal("drew more numbers than listed")
	}
	x := d.left[0]
	d.left = d.left[1:]
	return x
}

func newClient(t testing.TB, cfg Config) *Client {
	t.Helper()
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return &c
}

// clientOf returns a client in the initial state of the trace.
func clientOf(t *testing.T, v vector) *Client {
	t.Helper()
	cfg := DefaultConfig()
	if v.Config != nil {
		cfg.AdjustmentWindow = v.Config.AdjustmentWindow
	}
	c := newClient(t, cfg)
	if v.Start != nil {
		c.local = v.Start.coordinate(t)
	}
	return c
}

func TestTraces(t *testing.T) {
	for _, name := range []string{"trace_main", "trace_no_adjustment", "trace_moving_peer", "trace_rtt_edges", "trace_from_origin"} {
		t.Run(name, func(t *testing.T) {
			v := vectorNamed(t, name)
			c := clientOf(t, v)
			for i := range v.Steps {
				replay(t, c, i, &v.Steps[i])
			}
			if c.Stats().Resets != 0 {
				t.Errorf("got %d resets, want 0", c.Stats().Resets)
			}
		})
	}
}

// numberOf returns the number of a node in the traces.
func numberOf(node string) (n uint32) {
	for _, c := range node {
		n = 31*n + uint32(c)
	}
	return n
}

func replay(t *testing.T, c *Client, i int, s *step) {
	t.Helper()
	before, stats := c.Coordinate(), c.Stats()
	other := s.Other.coordinate(t)
	source := &fixedDraws{t, s.Draws}
	err := c.Update(numberOf(s.Node), &other, time.Duration(s.RTT), source)
	got := c.Coordinate()
	if s.Rejected {
		if err == nil || got != before || c.Stats().Refused() != stats.Refused()+1 {
			t.Fatalf("step %d: got error %v and %+v, want a refusal and %+v", i, err, got, before)
		}
		return
	}
	if err != nil {
		t.Fatalf("step %d: %v", i, err)
	}
	if want := s.Result.coordinate(t); !sameBits(got, want) {
		t.Fatalf("step %d: got %+v, want %+v", i, got, want)
	}
	if s.Distance != nil && got.DistanceTo(&other) != time.Duration(*s.Distance) {
		t.Errorf("step %d: distance %d ns, want %d", i, got.DistanceTo(&other), *s.Distance)
	}
	if len(source.left) != 0 {
		t.Errorf("step %d: %d draws left over", i, len(source.left))
	}
}

// HashiCorp Serf accepts these samples. The traces are compared up to the forged sample, which must
// have no effect.
func TestForgedCoordinatesInTracesAreRejected(t *testing.T) {
	for name, want := range map[string]error{"trace_overflow_reset": ErrTooFar, "trace_hostile_negative": ErrErrorRange} {
		t.Run(name, func(t *testing.T) {
			v := vectorNamed(t, name)
			c, twin := clientOf(t, v), clientOf(t, v)
			forged := false
			for i, s := range v.Steps {
				other := s.Other.coordinate(t)
				if s.Node == "evil" {
					forged = true
					if err := c.Update(numberOf(s.Node), &other, time.Duration(s.RTT), &fixedDraws{t: t}); !errors.Is(err, want) {
						t.Errorf("step %d: got error %v, want %v", i, err, want)
					}
					continue
				}
				if !forged {
					replay(t, c, i, &s)
				} else if err := c.Update(numberOf(s.Node), &other, time.Duration(s.RTT), &fixedDraws{t: t}); err != nil {
					t.Fatalf("step %d: %v", i, err)
				}
				if err := twin.Update(numberOf(s.Node), &other, time.Duration(s.RTT), &fixedDraws{t: t}); err != nil {
					t.Fatalf("step %d: %v", i, err)
				}
			}
			if got, want := c.Coordinate(), twin.Coordinate(); got != want {
				t.Errorf("got %+v, want %+v as without the forged samples", got, want)
			}
			if !forged || c.Stats().Resets != 0 {
				t.Errorf("forged %v, %d resets; want true, 0", forged, c.Stats().Resets)
			}
		})
	}
}

func TestLatencyFilter(t *testing.T) {
	filters := map[string]*latency{}
	for i, s := range vectorNamed(t, "latency_filter").Steps {
		if s.Forget != "" {
			delete(filters, s.Forget)
			continue
		}
		if filters[s.Node] == nil {
			filters[s.Node] = &latency{}
		}
		sample := time.Duration(math.Round(s.Sample * 1e9))
		if got := filters[s.Node].add(sample).Seconds(); got != s.Filtered {
			t.Errorf("step %d: got %v, want %v", i, got, s.Filtered)
		}
	}
}

func TestDistances(t *testing.T) {
	for i, s := range vectorNamed(t, "distance").Steps {
		a, b := s.A.coordinate(t), s.B.coordinate(t)
		if got := a.rawDistance(&b); got != s.Raw {
			t.Errorf("step %d: raw distance %v, want %v", i, got, s.Raw)
		}
		got := a.DistanceTo(&b)
		if got != time.Duration(*s.Distance) || got != b.DistanceTo(&a) {
			t.Errorf("step %d: distance %d, back %d, want %d", i, got, b.DistanceTo(&a), *s.Distance)
		}
		if text := fmt.Sprintf("%.3f ms", got.Seconds()*1000); text != s.RTTText {
			t.Errorf("step %d: got %s, want %s", i, text, s.RTTText)
		}
	}
}

func TestForces(t *testing.T) {
	for i, s := range vectorNamed(t, "apply_force").Steps {
		got, b := s.A.coordinate(t), s.B.coordinate(t)
		apart := got.minus(&b)
		got.push(s.Force, &apart, magnitude(&apart), b.Height, &fixedDraws{t: t})
		if want := s.Result.coordinate(t); !sameBits(got, want) {
			t.Errorf("step %d: got %+v, want %+v", i, got, want)
		}
	}
}

type payloadVector struct {
	Name    string
	Hex     string
	Decoded *recordedCoordinate
	Outcome string
}

// rejectedHere contains the payloads that HashiCorp Serf accepts and this package rejects, with the
// errors.
var rejectedHere = map[string]error{"height_negative": ErrHeight, "error_huge": ErrErrorRange, "error_negative": ErrErrorRange}

func TestPayloads(t *testing.T) {
	for _, v := range vectors[payloadVector](t, "ping_payload.json") {
		t.Run(v.Name, func(t *testing.T) {
			b, err := hex.DecodeString(v.Hex)
			if err != nil {
				t.Fatal(err)
			}
			c := newClient(t, DefaultConfig())
			err = c.HandleAck(1, b, time.Millisecond, constantSource{})
			checkOutcome(t, &v, err, c)
			if err == nil {
				checkDecoded(t, &v, b, c)
			}
		})
	}
}

// constantSource always returns the same number, so that all random directions are equal.
type constantSource struct{}

func (constantSource) Float64() float64 { return 0.75 }

func checkOutcome(t *testing.T, v *payloadVector, err error, c *Client) {
	t.Helper()
	s := c.Stats()
	ok := false
	switch v.Outcome {
	case "accepted":
		ok = (err == nil && s.Updates == 1) || (rejectedHere[v.Name] != nil && errors.Is(err, rejectedHere[v.Name]) && s.Refused() == 1)
	case "rejected":
		ok = (errors.Is(err, ErrDimensions) || errors.Is(err, ErrNotFinite)) && s.Refused() == 1
	case "bad-version":
		ok = errors.Is(err, ErrVersion) && s.PayloadVersion == 1
	case "decode-error":
		ok = err != nil && s.PayloadMalformed == 1
	case "ignored":
		ok = errors.Is(err, ErrPayloadEmpty) && s.PayloadEmpty == 1
	}
	if !ok {
		t.Errorf("got error %v and %+v, want %s", err, s, v.Outcome)
	}
	if err != nil && (c.Coordinate() != Initial() || c.Len() != 0) {
		t.Errorf("got %+v and %d peers after a refusal", c.Coordinate(), c.Len())
	}
}

func checkDecoded(t *testing.T, v *payloadVector, b []byte, c *Client) {
	t.Helper()
	got, err := DecodePayload(b)
	if want := v.Decoded.coordinate(t); err != nil || c.Len() != 1 || !sameBits(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	encoded := longPayload(&got)
	if len(encoded) != longBytes {
		t.Errorf("got %d bytes, want %d", len(encoded), longBytes)
	}
	if len(b) == longBytes && !strings.Contains(v.Name, "trailing") && !bytes.Equal(encoded, b) {
		t.Errorf("got %x, want %x", encoded, b)
	}
}
