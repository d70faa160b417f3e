// Package values tests and measures "serf values" with real agents.
package values
