// Package real has no code. Its subdirectories test real agents, while package sim simulates them:
//
//   - process is the harness of the others: it starts agents, clusters and networks.
//   - interop tests mixed clusters with Debian's serf.
//   - compat compares the working tree with the last release.
//   - conform tests any serf binary against the protocol specification.
//   - http tests the HTTP and DNS listeners with the programs that use them.
//   - run tests "serf run" with OpenSSH.
//   - keys tests "serf keys", and follows its hints.
//   - recipes runs the recipes of the manual with nginx and HAProxy.
//   - render tests the process of "serf render" with its real timers.
//   - interfaces times each RPC command, HTTP route, kind of DNS question and command.
//   - shells runs handlers, checks and "serf render" with the shells of other systems.
//   - playbook runs the Ansible playbook on hosts with systemd and SSH.
//   - examples starts, reloads and restarts an agent with each configuration of the manual.
//   - platforms runs the programs for ARM and Windows under qemu-user and Wine.
//   - lab injects faults into agents in network namespaces.
//   - doctor tests that serf doctor explains such faults.
//   - soak tests agents under load for leaks and lost events.
//   - calibrate compares agents with simulated members.
//   - sidebyside compares agents with those of HashiCorp Serf.
//
// The tests have the build tag real. "make test-real" runs every package with that tag but the last
// three. It passes -short, so a test that takes minutes must shorten itself or leave itself out
// then. A program that a test needs belongs in the list in the script named missing.
//
// CI runs several suites concurrently. A suite must use the addresses of process.LoopbackSubnet or
// its own namespaces, and must not change the host. If it measures delay, give it a place in
// .ci/run where little else runs.
package real
