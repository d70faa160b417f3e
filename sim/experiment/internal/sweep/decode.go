package sweep

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"serf/agent/shared/typo"
	"serf/sim/experiment/internal/setting"
)

// This file checks the syntax and the keys of a sweep file.

const jsonSpace = " \t\r\n"

// decodeStrictly decodes a sweep file, and rejects unknown fields.
func (s *Sweep) decodeStrictly(b []byte, known *Scenarios) error {
	if err := checkSyntax(b); err != nil {
		return err
	}
	keys, settings := []string{"scenario", "study", "seeds", "charts", "runs", "full"}, setting.Names()
	for _, p := range known.Parameters {
		keys = append(keys, p.Name)
	}
	valid := fmt.Sprintf("valid fields are %s, and the protocol parameters %s", strings.Join(keys, ", "), strings.Join(settings, ", "))
	var object map[string]json.RawMessage
	if json.Unmarshal(b, &object) != nil {
		return fmt.Errorf("not a JSON object; %s", valid)
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		_, isField := fieldOf[strings.ToLower(name)] // package json ignores the case
		isKnown := isField || slices.Contains(settings, name)
		if name == "" || !isKnown {
			return fmt.Errorf("json: unknown field %q%s; %s", name, suggestion(name, slices.Concat(keys, settings)), valid)
		}
	}
	return s.UnmarshalJSON(b)
}

// checkSyntax returns an error with a position unless b is one JSON value.
func checkSyntax(b []byte) error {
	d := jsontext.NewDecoder(bytes.NewReader(b), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	_, err := d.ReadValue()
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: %w", positionAfter(b[:e.ByteOffset]), e.Err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", positionAfter(bytes.TrimRight(b, jsonSpace)), io.ErrUnexpectedEOF)
	}
	if rest := bytes.TrimLeft(b[d.InputOffset():], jsonSpace); len(rest) > 0 {
		return fmt.Errorf("%s: unexpected data after the JSON object", positionAfter(b[:len(b)-len(rest)]))
	}
	return nil
}

// positionAfter returns the line and the column of the character that follows text.
func positionAfter(text []byte) string {
	lastLine := text[bytes.LastIndexByte(text, '\n')+1:]
	return fmt.Sprintf("line %d, column %d", 1+bytes.Count(text, []byte("\n")), 1+utf8.RuneCount(lastLine))
}

// suggestion returns a hint at the key that is closest to name, or "" if none is close.
func suggestion(name string, keys []string) string {
	if key := typo.Nearest(name, keys); key != "" {
		return fmt.Sprintf(" (did you mean %q?)", key)
	}
	return ""
}
