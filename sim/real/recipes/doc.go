// Package recipes has only tests. They run the tutorial and the recipes of the manual as they are
// printed, the recipes on hosts with their own files, processes and network, and with Debian's
// nginx, HAProxy, Caddy, Django and serf. They need root:
//
//	go test -tags real ./sim/real/recipes
package recipes
