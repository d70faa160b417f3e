// Package run connects the packages below it, which implement "serf run" and "serf release".
//
// Start with [Serve] for the agent, and with packages runcmd and releasecmd for the commands.
//
// A release takes this path. release/README.md describes its messages.
//
//  1. cmd/serf/release.go reads the flags and calls releasecmd.
//  2. release.Command requests each server's status. Each request passes through caller, RPC and
//     the agent's relay. On the server, runmember decodes it and releasemember replies.
//  3. runcmd obtains the SSH signature for the manifest, which describes the release. It then sends
//     a start (a request to run the script) to each server that release.Command selects.
//  4. runmember verifies the signatures and the challenge, then passes the start to releasemember.
//  5. release.Server acquires a turn, drains, waits for the load balancers, and evaluates the check
//     after the script runs. releasemember performs the I/O for these steps: it contacts the other
//     members, writes release_file and runs the script.
//  6. runcmd polls until a reply contains the server's release.Result.
//  7. release.Command then starts the next server, commits, or undoes the release. It emits a
//     Report for each server, and releasecmd adds the script's output to produce a runcmd.Result.
//  8. cmd/serf/releaseoutput.go prints that result. cmd/internal/run/advice chooses the closing
//     lines of output and the hints.
//
// Only "serf release" deploys. "serf run" can also work in batches, drain members and wait for
// checks. These features remain for restarts, but "serf run" will not gain any more deployment
// rules. The two commands have separate code for batches, drains and waits because their rules
// differ: they count different check results, and only a release needs turns.
package run
