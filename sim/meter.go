package sim

import (
	"fmt"
	"math/bits"
	"slices"

	"serf/broadcast"
	"serf/transport/envelope"
)

const (
	// The meter seals the first samplesFirst messages of each size class, and then one of
	// sampleEvery. That is a prime, because traffic has short periods, such as ping and ack.
	samplesFirst = 8
	sampleEvery  = 31
	// sampleWeight is the weight of a new sample in the estimate, which follows changes of the
	// traffic.
	sampleWeight = 1.0 / 4
	// sizeClasses is the number of size classes: four for each doubling of the size.
	sizeClasses = 4 * 64
	// sealBytesMax is the size of the parts in which a large state is sealed. A whole one may
	// exceed the limit of the envelope.
	sealBytesMax = 1 << 20
)

// meter estimates the size of messages on the wire, compressed and encrypted. Sealing all of them
// would take most of the time of a simulation, so it seals a sample.
type meter struct {
	sealer           *envelope.Sealer
	ring             *envelope.Keyring
	packets, streams [sizeClasses]sizeClass
	sealed           []byte
}

// sizeClass estimates the sealed size of messages of a similar size.
type sizeClass struct {
	seen   int
	factor float64 // sealed size divided by plain size
}

func newMeter() (*meter, error) {
	ring, err := envelope.NewKeyring(nil, make([]byte, 32))
	if err != nil {
		return nil, fmt.Errorf("sim: %w", err)
	}
	nonces := envelope.NewNonceCounter([envelope.NonceSeedBytes]byte{})
	return &meter{sealer: envelope.NewSealer(envelope.Config{Compression: true}, nonces), ring: ring}, nil
}

// classOf returns the size class of a message.
func classOf(size int) int {
	shift := max(0, bits.Len(uint(size))-3)
	return 4*shift + size>>shift
}

// due counts a message and reports whether it belongs to the sample.
func (c *sizeClass) due() bool {
	c.seen++
	return c.seen <= samplesFirst || c.seen%sampleEvery == 0
}

// learn adds a sample to the estimate and returns its sealed size.
func (c *sizeClass) learn(plain, sealed int) int {
	weight := max(sampleWeight, 1/float64(c.seen))
	c.factor += float64(weight * (float64(sealed)/float64(plain) - c.factor))
	return sealed
}

func (c *sizeClass) estimate(plain int) int { return int(float64(c.factor*float64(plain)) + 0.5) }

// packet returns the size of a packet with its IP and UDP headers. plain is its size before
// sealing. A nil meter returns 0.
func (m *meter) packet(b *broadcast.Batch, checksum bool, plain int) int {
	if m == nil {
		return 0
	}
	c := &m.packets[classOf(plain)]
	isSampled := c.due()
	if !isSampled {
		return HeaderBytes + c.estimate(plain)
	}
	var err error
	if m.sealed, err = m.sealer.SealPacket(m.sealed[:0], m.ring, b.Body, b.Sizes, checksum); err != nil {
		panic(fmt.Sprintf("sim: seal: %v", err)) // the packet is too large
	}
	return HeaderBytes + c.learn(plain, len(m.sealed))
}

// stream returns the size of a message on a stream, without TCP headers. It calls encode only for
// the sample. A nil meter returns 0.
func (m *meter) stream(plain int, encode func() []byte) int {
	if m == nil || plain == 0 {
		return 0
	}
	c := &m.streams[classOf(plain)]
	isSampled := c.due()
	if !isSampled {
		return c.estimate(plain)
	}
	sealed := 0
	for part := range slices.Chunk(encode(), sealBytesMax) {
		var err error
		if m.sealed, err = m.sealer.SealStream(m.sealed[:0], m.ring, part, false); err != nil {
			panic(fmt.Sprintf("sim: seal stream: %v", err))
		}
		sealed += len(m.sealed)
	}
	return c.learn(plain, sealed)
}
