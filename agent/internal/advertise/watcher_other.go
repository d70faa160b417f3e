//go:build !linux

package advertise

import "errors"

// addrWatcher exists on Linux only.
type addrWatcher struct{ C <-chan struct{} }

// newAddrWatcher returns errors.ErrUnsupported.
func newAddrWatcher() (*addrWatcher, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (w *addrWatcher) Close() {}
