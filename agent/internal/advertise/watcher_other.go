//go:build !linux

package advertise

import "errors"

// Watcher exists on Linux only.
type Watcher struct{ C <-chan struct{} }

// New returns errors.ErrUnsupported.
func New() (*Watcher, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (w *Watcher) Close() {}
