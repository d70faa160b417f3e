package httpapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"serf/agent/rpc"
	"serf/membership/coordinate"
)

// coordinatesLifetime is how long clients share coordinates. Each one is a request to the event
// loop, and only a few change in this time.
const coordinatesLifetime = time.Second

// coordinates holds recent coordinates by the names of members. Only the request that holds
// Load.Costly may use it.
type coordinates struct {
	since  time.Time
	byName map[string]*coordinate.Coordinate // nil: not known
}

// expire removes the coordinates if they are too old.
func (c *coordinates) expire(now time.Time) {
	if now.Sub(c.since) >= coordinatesLifetime {
		c.since, c.byName = now, make(map[string]*coordinate.Coordinate)
	}
}

// of returns the coordinate of a member, or nil.
func (c *coordinates) of(backend rpc.Backend, name string) *coordinate.Coordinate {
	at, asked := c.byName[name]
	if !asked {
		if current, known := backend.Coordinate(name); known {
			at = &current
		}
		c.byName[name] = at
	}
	return at
}

// neighbours are members with their round-trip times.
type neighbours struct {
	list    []neighbour
	version string
	buffer  []byte
}

type neighbour struct {
	*entry
	rttMs float64 // infinite if not known
}

func (n *neighbours) etag() string { return n.version }

func (n *neighbours) write(out io.Writer, i int) {
	text := n.list[i].json()
	if rtt := n.list[i].rttMs; !math.IsInf(rtt, 0) {
		n.buffer = append(append(n.buffer[:0], text[:len(text)-1]...), `,"rtt_ms":`...)
		n.buffer = append(strconv.AppendFloat(n.buffer, rtt, 'f', -1, 64), '}')
		text = n.buffer
	}
	_, _ = out.Write(text)
}

// byDistance sorts entries by their estimated round-trip times from q.near. Unknown ones come last.
func (s *Server) byDistance(ctx context.Context, now snapshot, entries []*entry, q listRequest) (*neighbours, error) {
	if _, err := now.find(q.near); err != nil {
		return nil, err
	}
	done, err := s.load.Costly(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := s.responds(ctx); err != nil {
		return nil, agentError(err)
	}
	s.coordinates.expire(time.Now())
	origin := s.coordinates.of(s.cfg.Backend, q.near)
	if origin == nil {
		return nil, fail(http.StatusNotFound, "unknown_coordinate", "the coordinate of %q is not known yet", q.near)
	}
	list := make([]neighbour, len(entries))
	for i, e := range entries {
		list[i] = neighbour{e, math.Inf(1)}
		if c := s.coordinates.of(s.cfg.Backend, e.member.Name); c != nil {
			list[i].rttMs = milliseconds(origin.DistanceTo(c))
		}
	}
	slices.SortStableFunc(list, func(a, b neighbour) int { return cmp.Compare(a.rttMs, b.rttMs) })
	if q.limit > 0 {
		list = list[:min(q.limit, len(list))]
	}
	hash, rtt := sha256.New(), make([]byte, 8)
	for _, n := range list {
		n.json()
		binary.BigEndian.PutUint64(rtt, math.Float64bits(n.rttMs))
		hash.Write(n.hash[:])
		hash.Write(rtt)
	}
	return &neighbours{list: list, version: etag(hash.Sum(nil))}, nil
}
