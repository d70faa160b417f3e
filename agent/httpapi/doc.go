// Package httpapi serves an agent over HTTP: health checks, metrics for Prometheus, its target
// list, and the members as JSON. Start with New and Server.Serve; routes lists all paths.
//
// Programs that embed a member can use this package together with package agent. Its import path
// will stay, but its API is not stable.
//
// # Access
//
// A request has the role of its token, or that of clients without a token (Config.Anonymous). A
// client is local only if nothing suggests a proxy: see proxySign. Web pages of other origins can
// neither read nor write: see Server.checkBrowser.
//
// # Concurrency
//
// Requests run in goroutines of their own. A slow client delays only itself: reads and writes have
// deadlines, and each limit is a constant in limits.go. Clients share encoded members: see
// listing.go.
package httpapi
