// Package render tests and measures the process of "serf render" with its real timers. Package
// sim/real/recipes runs it with load balancers.
package render
