// Package run connects the packages below it, which implement "serf run" and "serf release".
//
// Start with [Serve] for the agent, and with packages runcmd and releasecmd for the commands.
package run
