package app

import (
	"slices"
	"sync"
)

// PublishOrder records the order of the calls of Publish that are in progress, by key. Calls that
// wait for room all wake together, so an older value could otherwise replace a newer one. The zero
// value is ready to use, and the methods are safe for concurrent use.
type PublishOrder struct {
	mu    sync.Mutex
	calls map[string][]*PublishCall // oldest first
}

// PublishCall is one call of Publish.
type PublishCall struct {
	key      string
	replaced bool // a later call has queued its update
}

// Begin registers a call. The caller must pass the result to End.
func (o *PublishOrder) Begin(key string) *PublishCall {
	c := &PublishCall{key: key}
	if key == "" {
		return c // such updates never replace each other
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.calls == nil {
		o.calls = make(map[string][]*PublishCall)
	}
	o.calls[key] = append(o.calls[key], c)
	return c
}

// Add calls add to queue the update of c, unless a later update has already replaced it.
func (o *PublishOrder) Add(c *PublishCall, add func() error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c.replaced {
		return nil
	}
	if err := add(); err != nil {
		return err
	}
	calls := o.calls[c.key]
	for _, earlier := range calls[:max(slices.Index(calls, c), 0)] {
		earlier.replaced = true
	}
	return nil
}

// End removes a call.
func (o *PublishOrder) End(c *PublishCall) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if rest := slices.DeleteFunc(o.calls[c.key], func(other *PublishCall) bool { return other == c }); len(rest) > 0 {
		o.calls[c.key] = rest
	} else {
		delete(o.calls, c.key)
	}
}
