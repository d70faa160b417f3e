//go:build !windows

package daemon

import "context"

// runAsService returns false: other service managers start an ordinary process.
func (Command) runAsService(context.Context) (status int, isService bool) { return 0, false }
