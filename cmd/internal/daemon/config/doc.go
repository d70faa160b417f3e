// Package config reads, merges and checks the configuration of an agent: files, command line,
// environment.
//
// Start with Load and Config.Resolve.
//
// # Model
//
// The table keys has one row for each setting: its name in files, its flag and its field in Config.
// A file or a command line becomes a Layer, a set of typed values by key. Load merges the layers
// onto Default: first the files, in the order in which they are named, then the flags. A later
// layer changes an earlier value like this:
//
//	text       replaced, unless the new value is empty
//	number     replaced, unless the new value is zero; a protocol must be positive
//	duration   replaced, unless the new value is zero; a few keys accept zero, too
//	bool       replaced, also by false
//	list       appended
//	tags       merged by tag
//
// # Texts
//
// Errors that HashiCorp Serf also has begin with a capital letter, because scripts match on these
// texts. The caller adds a prefix.
//
// # Limits
//
// A file may have at most FileBytesMax bytes.
//
// # Concurrency
//
// A Config is a value; the package has no state.
package config
