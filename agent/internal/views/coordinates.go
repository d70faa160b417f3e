package views

import (
	"sync"

	"serf/membership/coordinate"
)

// Coordinates holds the last known network coordinates by member name. The state machine keeps only
// the local one. Only the event loop changes them. The zero value is ready for use.
type Coordinates struct {
	mu     sync.Mutex
	byName map[string]*coordinate.Coordinate
}

// Set stores the coordinate of a member. It allocates only for a new member.
func (c *Coordinates) Set(name string, at coordinate.Coordinate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byName[name]; known != nil {
		*known = at
		return
	}
	if c.byName == nil {
		c.byName = make(map[string]*coordinate.Coordinate)
	}
	c.byName[name] = new(at)
}

// Remove removes the coordinate of a member, if there is one.
func (c *Coordinates) Remove(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byName, name)
}

// Clear removes all coordinates.
func (c *Coordinates) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName = nil
}

// Get returns the coordinate of a member, or false if there is none.
func (c *Coordinates) Get(name string) (coordinate.Coordinate, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byName[name]; known != nil {
		return *known, true
	}
	return coordinate.Coordinate{}, false
}
