// Package shells runs handlers, checks and "serf render" with the programs that other systems have
// as /bin/sh. Each of them is /bin/sh only in a private mount namespace.
package shells
