// Package recipes has only tests. They run docs/recipes.md as it is printed, on hosts with their
// own files, processes and network, and with Debian's nginx, HAProxy and serf. They need root:
//
//	go test -tags real ./sim/real/recipes
package recipes
