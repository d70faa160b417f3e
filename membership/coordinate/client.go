package coordinate

import (
	"errors"
	"fmt"
	"math"
	"time"
)

const (
	// RTTMax is the longest accepted round-trip time, as in HashiCorp Serf.
	RTTMax = 10 * time.Second

	errorWeight = 0.25  // c_e in the Vivaldi paper: weight of a sample in Error
	forceWeight = 0.25  // c_c in the Vivaldi paper: part of a spring's force that is applied
	gravity     = 150.0 // distance from the origin, in seconds, with a gravity of 1 s

	// stretchMax is the maximum estimation error, in seconds, that an update applies: twice RTTMax.
	// While coordinates converge, errors are smaller.
	stretchMax = 20.0
	// stepMax limits how far, in seconds, the spring and gravity can each move the local coordinate
	// per update, even if a peer sends a forged one.
	stepMax = stretchMax * forceWeight
)

// AdjustmentWindowMax is the maximum of Config.AdjustmentWindow.
const AdjustmentWindowMax = 20

// Errors of Client.Update, in addition to those of Coordinate.Check.
var (
	ErrRTT       = errors.New("coordinate: round trip out of range")
	ErrPeersFull = errors.New("coordinate: too many peers")
)

// Uniform is a source of random numbers in [0, 1), such as *rand.Rand of math/rand/v2.
type Uniform interface{ Float64() float64 }

// Config contains the parameters that may differ between nodes.
type Config struct {
	// AdjustmentWindow is the number of samples in Adjustment. 0 disables Adjustment.
	AdjustmentWindow int
	// PeersMax is the maximum number of peers. Samples of further ones are rejected. It should be
	// the maximum number of members.
	PeersMax int
}

// DefaultConfig returns HashiCorp Serf's parameters and a maximum of 65,536 peers.
func DefaultConfig() Config { return Config{AdjustmentWindow: 20, PeersMax: 65536} }

// Validate returns all invalid parameters in one error, or nil.
func (c Config) Validate() error {
	var errs []error
	if c.AdjustmentWindow < 0 || c.AdjustmentWindow > AdjustmentWindowMax {
		errs = append(errs, fmt.Errorf("coordinate: adjustment window %d not in 0..%d", c.AdjustmentWindow, AdjustmentWindowMax))
	}
	if c.PeersMax < 1 {
		errs = append(errs, fmt.Errorf("coordinate: peers max %d is not positive", c.PeersMax))
	}
	return errors.Join(errs...)
}

// Client maintains the local coordinate, and stores the last round-trip times of its peers, at
// about 50 bytes each.
//
// Invariants: the local coordinate passes Check; there are at most Config.PeersMax peers.
type Client struct {
	stats    Stats
	peers    peers
	peersMax int
	local    Coordinate
	window   adjustment
}

// New returns a Client at the origin, or the error of cfg.Validate.
func New(cfg Config) (Client, error) {
	if err := cfg.Validate(); err != nil {
		return Client{}, err
	}
	return Client{peersMax: cfg.PeersMax, local: Initial(), window: adjustment{size: cfg.AdjustmentWindow}}, nil
}

// Coordinate returns the local coordinate.
func (c *Client) Coordinate() Coordinate { return c.local }

// Len returns the number of peers with a round-trip time.
func (c *Client) Len() int { return c.peers.known }

// Forget removes a peer, if it exists. Its number can then be reused.
func (c *Client) Forget(number uint32) { c.peers.forget(number) }

// Stats returns the counters.
func (c *Client) Stats() Stats { return c.stats }

// Update processes a probe of a peer that took rtt. other is the coordinate of the peer. The caller
// assigns the numbers of peers: they should be small, since each one ever used takes memory. If
// both coordinates are equal, u selects a random direction.
//
// Update returns the error of other.Check, ErrRTT or ErrPeersFull. In these cases only a counter
// has changed. Updates of known peers do not allocate.
func (c *Client) Update(number uint32, other *Coordinate, rtt time.Duration, u Uniform) error {
	if err := c.admit(number, other, rtt); err != nil {
		c.stats.reject(err)
		return err
	}
	c.stats.Updates++
	if rtt == 0 {
		c.stats.ZeroRTT++
	}
	c.move(c.peers.note(number, rtt).Seconds(), other, u)
	return nil
}

// admit returns an error if Update must reject the sample. The order of the checks is that of
// HashiCorp Serf.
//
// One NaN or huge coordinate would otherwise enter the local coordinate, and spread with each ack.
func (c *Client) admit(number uint32, other *Coordinate, rtt time.Duration) error {
	switch err := other.Check(); {
	case err != nil && !other.finite():
		return ErrNotFinite
	case rtt < 0 || rtt > RTTMax:
		return ErrRTT
	case err != nil:
		return err
	case c.Len() >= c.peersMax && c.peers.lookup(number) == nil:
		return ErrPeersFull
	}
	return nil
}

// move updates the local coordinate with a round-trip time in seconds.
//
// Peers reject a coordinate outside the limits, so the local one starts again at the origin if
// forged samples push it there.
func (c *Client) move(rtt float64, other *Coordinate, u Uniform) {
	c.applySpring(rtt, other, u)
	length := magnitude(&c.local.Vec)
	if !c.local.valid(length) { // before it affects the adjustment window and the gravity
		c.reset()
		return
	}
	if c.window.size > 0 {
		c.local.Adjustment = c.window.add(rtt - c.local.rawDistance(other))
	}
	c.applyGravity(length, u)
	if !c.local.valid(magnitude(&c.local.Vec)) {
		c.reset()
	}
}

// applySpring is the update step of Vivaldi: it changes the error, and moves the local coordinate.
//
// The conversions to float64 in this file are not redundant. They prevent fused multiplication and
// addition, with which seeded runs would differ between machines.
func (c *Client) applySpring(rtt float64, other *Coordinate, u Uniform) {
	apart := c.local.minus(other)
	length := magnitude(&apart)
	distance := estimate(length+c.local.Height+other.Height, c.local.Adjustment, other.Adjustment).Seconds()
	rtt = max(rtt, nearZero)
	wrong := math.Abs(distance-rtt) / rtt
	weight := c.local.Error / max(c.local.Error+other.Error, nearZero)
	share := float64(errorWeight * weight)
	c.local.Error = min(float64(share*wrong)+float64(c.local.Error*(1-share)), ErrorMax)
	stretch := min(max(rtt-distance, -stretchMax), stretchMax)
	c.local.push(float64(forceWeight*weight)*stretch, &apart, length, other.Height, u)
}

// applyGravity moves the local coordinate towards the origin. length is its distance from there.
//
// Without gravity, all coordinates could drift away together, because only distances are measured.
func (c *Client) applyGravity(length float64, u Uniform) {
	g := estimate(length+HeightMin+c.local.Height, 0, c.local.Adjustment).Seconds() / gravity
	away := c.local.Vec
	c.local.push(-min(float64(g*g), stepMax), &away, length, HeightMin, u)
}

// reset returns to the origin. The adjustment window is cleared, because its samples belong to the
// former coordinate.
func (c *Client) reset() {
	c.stats.Resets++
	c.local = Initial()
	c.window = adjustment{size: c.window.size}
}
