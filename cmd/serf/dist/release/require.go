//go:build tools

package main

// No build includes this file. Its import keeps "go mod tidy" from removing the requirement of an
// empty module from go.mod.
//
// Old versions of that module also contain the package codec, which is now a module of its own. If
// a program requires one of them, as it does through cobra 1.0.0, adding serf would make the import
// of codec ambiguous. Our requirement raises the old module to a version without that package.
import _ "github.com/ugorji/go"
