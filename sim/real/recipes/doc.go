// Package recipes has only tests. They run docs/tutorial.md and docs/recipes.md as they are
// printed, the recipes on hosts with their own files, processes and network, and with Debian's
// nginx, HAProxy, Caddy and serf. They need root:
//
//	go test -tags real ./sim/real/recipes
package recipes
