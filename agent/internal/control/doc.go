// Package control holds the rules that the listeners of an agent share, so that a client gets the
// same treatment over RPC, HTTP and DNS.
//
// Start with Operation, which lists what clients can do and the role for each. Gate turns a token
// into a Grant, which is checked for as long as it is used. Load and Conns limit all clients of a
// listener together.
//
// The error of the agent's method alone decides whether an operation has succeeded. A result that
// comes with an error only has the details. Classify tells the kinds of errors apart.
package control
