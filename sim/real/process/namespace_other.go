//go:build !linux

package process

import "errors"

var errNoNamespaces = errors.New("these tests need the namespaces of Linux")

func isolated() bool                         { return false }
func isolate(string) (int, error)            { return 0, errNoNamespaces }
func prepareIsolated() error                 { return errNoNamespaces }
func inNamespace(string, func() error) error { return errNoNamespaces }
