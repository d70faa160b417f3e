package coordinate

import (
	"errors"
	"time"

	"serf/swim/msgpack"
)

// version is the first byte of a payload. HashiCorp Serf ignores payloads with other versions.
const version = 1

// Errors of DecodePayload, in addition to those of package msgpack. Compare them using errors.Is.
var (
	ErrPayloadEmpty = errors.New("coordinate: no payload")
	ErrVersion      = errors.New("coordinate: unknown payload version")
	ErrDimensions   = errors.New("coordinate: wrong number of dimensions")
)

// DecodePayload decodes a payload. The caller must Check the result. It returns ErrPayloadEmpty,
// ErrVersion, an error of package msgpack, or ErrDimensions if the number of dimensions differs.
func DecodePayload(b []byte) (c Coordinate, err error) {
	switch {
	case len(b) == 0:
		return Coordinate{}, ErrPayloadEmpty
	case b[0] != version:
		return Coordinate{}, ErrVersion
	}
	if decodeShort(b, &c) {
		return c, nil
	}
	return decodeAny(b)
}

// payloadFields is the order of the fields if the body is a list.
var payloadFields = []string{"Vec", "Error", "Adjustment", "Height"}

// decodeAny decodes a payload in any valid encoding.
func decodeAny(b []byte) (c Coordinate, err error) {
	dimensions := 0
	f := msgpack.NewFields(b[1:])
	f.Begin(payloadFields)
	for f.More() {
		switch f.Name() {
		case "Vec":
			dimensions, err = decodeVec(&f, &c.Vec)
		case "Error":
			c.Error, err = f.R.Float()
		case "Adjustment":
			c.Adjustment, err = f.R.Float()
		case "Height":
			c.Height, err = f.R.Float()
		}
		f.Fail(err)
	}
	switch {
	case f.Fault() != nil:
		return Coordinate{}, f.Fault()
	case dimensions != Dimensions:
		return Coordinate{}, ErrDimensions
	}
	return c, nil
}

// decodeVec decodes a list of numbers, and stores as many as v can hold.
func decodeVec(f *msgpack.Fields, v *[Dimensions]float64) (dimensions int, err error) {
	n := f.List()
	*v = [Dimensions]float64{}
	for i := range n {
		x, err := f.R.Float()
		if err != nil {
			return 0, err
		}
		if i < Dimensions {
			v[i] = x
		}
	}
	return n, nil
}

// HandleAck processes the ack of a probe that took rtt. It returns the errors of DecodePayload and
// Update. In these cases only a counter has changed.
func (c *Client) HandleAck(number uint32, payload []byte, rtt time.Duration, u Uniform) error {
	other, err := DecodePayload(payload)
	if err != nil {
		c.stats.reject(err)
		return err
	}
	return c.Update(number, &other, rtt, u)
}
