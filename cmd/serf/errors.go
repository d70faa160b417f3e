package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
)

// exit is an error that ends a command with an exit status and a text.
type exit struct {
	status int
	text   string // for standard output; may be empty
	help   bool   // print the usage of the command after the text
	// cause is the error that text describes, from which remedy derives a hint. It may be nil.
	cause error

	json   bool           // print a JSON object with the text as "error"
	fields map[string]any // further fields of the JSON object
}

func (e exit) Error() string { return e.text }
func (e exit) Unwrap() error { return e.cause }

// line returns the text for standard output, or "".
func (e exit) line() string {
	if !e.json || e.text == "" {
		return e.text
	}
	object := map[string]any{"error": strings.TrimSpace(e.text)}
	maps.Copy(object, e.fields)
	b, err := json.Marshal(object)
	if err != nil {
		return e.text
	}
	return string(b)
}

// failure returns an error that ends a command with status 1 and the formatted text.
func failure(format string, args ...any) error {
	e := exit{status: exitFailure, text: fmt.Sprintf(format, args...)}
	for _, a := range args {
		if err, ok := a.(error); ok {
			e.cause = err
		}
	}
	return e
}

// usageFailure returns an error for wrong arguments. It ends a command with status 1, text and the
// usage of the command.
func usageFailure(text string) error { return exit{status: exitFailure, text: text, help: true} }

// usageError is an error of the flag parser.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }
