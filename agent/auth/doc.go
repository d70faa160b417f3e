// Package auth decides what clients of an agent may do. Start with Load, which reads a file of
// tokens, and Tokens.Find.
//
// Programs that embed a member can use this package together with package agent, but its API is not
// stable.
//
// Each token has a role, and each role includes the roles before it.
package auth
