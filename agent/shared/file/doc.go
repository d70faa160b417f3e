// Package file reads and writes the small files of an agent: keys, tags, certificates,
// configuration.
//
// This package is an internal part of the agent. Its API is not stable. Programs that embed a
// member import package agent.
//
// Start with Read and Replace. A Writer is for code that must not wait for the disk, and a
// Follower is for credentials that can be replaced while the agent runs.
//
// After a crash, a file has either its old content or all of its new content.
package file
