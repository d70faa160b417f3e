// Package force marks the context of a key operation that an operator insists on. The mark passes
// through implementations of rpc.Backend, whose methods cannot get another argument.
package force

import "context"

type key struct{}

// With returns a marked copy of ctx.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx is marked.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
