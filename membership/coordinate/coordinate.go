package coordinate

import (
	"errors"
	"math"
	"time"
)

// Dimensions is the number of dimensions. HashiCorp Serf rejects coordinates with another number.
const Dimensions = 8

const (
	// ErrorMax is the initial and maximum Error of a coordinate, as in HashiCorp Serf.
	ErrorMax = 1.5
	// HeightMin is the initial and minimum Height of the local coordinate: 10 µs, in seconds.
	HeightMin = 1.0e-5
	// DistanceMax is the maximum Height, absolute Adjustment and distance from the origin, in
	// seconds. In simulations of eight or more nodes, coordinates stay below 40 s, and mostly below
	// 1 s. With two or three nodes and random round-trip times of up to 1 s, one of ten million
	// updates reaches it.
	DistanceMax = 500.0

	// nearZero is the length below which a vector has no direction, and the minimum round-trip time
	// of an update.
	nearZero = 1.0e-6
)

// Errors of Coordinate.Check. Compare them using errors.Is.
var (
	ErrNotFinite  = errors.New("coordinate: not finite")
	ErrErrorRange = errors.New("coordinate: error out of range")
	ErrHeight     = errors.New("coordinate: negative height")
	ErrTooFar     = errors.New("coordinate: too far away")
)

// Coordinate is a position in the network. Use Initial instead of the zero value. Check reports
// whether a coordinate satisfies the invariants:
//
//  1. All numbers are finite.
//  2. 0 ≤ Error ≤ ErrorMax.
//  3. 0 ≤ Height ≤ DistanceMax, |Adjustment| ≤ DistanceMax and |Vec| ≤ DistanceMax.
type Coordinate struct {
	Vec        [Dimensions]float64
	Error      float64 // relative error of estimates; 0 is exact
	Adjustment float64 // added to estimates; may be negative
	Height     float64 // distance from the node to the core of the network
}

// Initial returns the coordinate of a new node: the origin, with the maximum error.
func Initial() Coordinate { return Coordinate{Error: ErrorMax, Height: HeightMin} }

// DistanceTo estimates the round-trip time between nodes at c and other, truncated to nanoseconds.
// It is symmetric except for rounding. If a coordinate does not pass Check, the result is limited
// to the range of a Duration, and NaN becomes 0.
func (c *Coordinate) DistanceTo(other *Coordinate) time.Duration {
	return estimate(c.rawDistance(other), c.Adjustment, other.Adjustment)
}

// estimate returns DistanceTo for the distance in seconds without adjustments, and both
// adjustments.
func estimate(raw, adjustment, other float64) time.Duration {
	d := raw + adjustment + other
	if !(d > 0) {
		d = raw
	}
	ns := d * 1e9
	switch {
	case ns != ns:
		return 0
	case ns >= math.MaxInt64:
		return math.MaxInt64
	case ns <= math.MinInt64:
		return math.MinInt64
	}
	return time.Duration(ns)
}

// Check returns ErrNotFinite, ErrErrorRange, ErrHeight or ErrTooFar if c violates an invariant.
func (c *Coordinate) Check() error {
	switch {
	case c.valid(magnitude(&c.Vec)):
		return nil
	case !c.finite():
		return ErrNotFinite
	case c.Error < 0 || c.Error > ErrorMax:
		return ErrErrorRange
	case c.Height < 0:
		return ErrHeight
	}
	return ErrTooFar
}

// valid reports whether c satisfies the invariants. length is that of Vec: it is NaN or infinite if
// a component is. All comparisons with NaN are false.
func (c *Coordinate) valid(length float64) bool {
	return c.Error >= 0 && c.Error <= ErrorMax && c.Height >= 0 && c.Height <= DistanceMax &&
		c.Adjustment >= -DistanceMax && c.Adjustment <= DistanceMax && length <= DistanceMax
}

func (c *Coordinate) finite() bool {
	sum := 0*c.Error + 0*c.Adjustment + 0*c.Height // 0·x is NaN if x is not finite
	for _, x := range c.Vec {
		sum += 0 * x
	}
	return sum == 0
}

// rawDistance returns the distance in seconds without adjustments.
func (c *Coordinate) rawDistance(other *Coordinate) float64 {
	v := c.minus(other)
	return magnitude(&v) + c.Height + other.Height
}

// minus returns the vector from other to c.
func (c *Coordinate) minus(other *Coordinate) (v [Dimensions]float64) {
	for i := range v {
		v[i] = c.Vec[i] - other.Vec[i]
	}
	return v
}

// push moves c by force seconds along the vector apart, which has the length m and points away from
// another node with the given height. A negative force moves c towards that node. The height of c
// changes by its share in the distance. If both nodes have the same position, u selects a random
// direction. push overwrites apart with the direction.
//
// The conversions to float64 in this file are not redundant. They prevent fused multiplication and
// addition, with which seeded runs would differ between machines.
func (c *Coordinate) push(force float64, apart *[Dimensions]float64, m, height float64, u Uniform) {
	by := 1 / m
	if m <= nearZero {
		*apart, by = randomDirection(u), 1
	}
	for i := range c.Vec {
		apart[i] *= by
		c.Vec[i] += float64(apart[i] * force)
	}
	if m > nearZero {
		c.Height = max(float64((c.Height+height)*force)/m+c.Height, HeightMin)
	}
}

// randomDirection returns a random vector of length 1.
func randomDirection(u Uniform) (v [Dimensions]float64) {
	for i := range v {
		v[i] = u.Float64() - 0.5
	}
	m := magnitude(&v)
	if m <= nearZero {
		return [Dimensions]float64{1}
	}
	for i := range v {
		v[i] *= 1 / m
	}
	return v
}

// magnitude returns the length of v. It has no loop, because simulations call it five times per
// probe.
func magnitude(v *[Dimensions]float64) float64 {
	square := func(i int) float64 { return float64(v[i] * v[i]) }
	return math.Sqrt(square(0) + square(1) + square(2) + square(3) + square(4) + square(5) + square(6) + square(7))
}
