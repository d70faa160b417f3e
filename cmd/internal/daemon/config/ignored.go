package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"serf/agent/journal"
	"serf/agent/shared/file"
)

// This file finds the text that Load skips. HashiCorp Serf skips it silently, so it causes warnings
// and not errors. Each has the form "problem; remedy", and none quotes a secret.

// warningsMax is the maximum number of warnings about one file, directory or list.
const warningsMax = 10

// firstWarnings limits warnings to warningsMax.
func firstWarnings(warnings []string) []string {
	if n := len(warnings) - warningsMax; n > 0 {
		return append(warnings[:warningsMax], moreWarnings(n))
	}
	return warnings
}

// limitWarnings is firstWarnings for the type Warning.
func limitWarnings(warnings []Warning) []Warning {
	if n := len(warnings) - warningsMax; n > 0 {
		return append(warnings[:warningsMax], Warning{Text: moreWarnings(n)})
	}
	return warnings
}

func moreWarnings(n int) string {
	return fmt.Sprintf("%d more warnings of this kind are not shown; fix the ones above first", n)
}

// ignoredText returns warnings about the parts of a JSON file that have no effect: earlier values
// of a repeated key, fractions of numbers, and everything after the first value.
func ignoredText(path string, content []byte) []string {
	text, err := file.DecodeText(content)
	if err != nil {
		return nil // reading the file reports it
	}
	w := jsonWalk{text: text, decoder: json.NewDecoder(bytes.NewReader(text)), path: journal.QuoteUnprintable(path)}
	if !w.value("", 0) {
		return nil
	}
	warnings := firstWarnings(w.warnings)
	rest := bytes.TrimSpace(text[w.decoder.InputOffset():])
	if len(rest) == 0 {
		return warnings
	}
	line, column := file.Position(text[:len(bytes.TrimRightFunc(text, unicode.IsSpace))-len(rest)])
	remedy := "remove it"
	switch rest[0] {
	case '{':
		remedy = "put all keys into one object, or move this object to its own file"
	case ',', '"', '}':
		remedy = "look for an extra } before it"
	}
	return append(warnings, fmt.Sprintf("%s: ignoring the text from line %d, column %d%s, because it comes after the end of the JSON object; %s",
		w.path, line, column, keysIn(rest), remedy))
}

// keysIn names the keys that text contains in quotes, in parentheses, or returns "".
func keysIn(text []byte) string {
	var names []string
	text = bytes.ToLower(text)
	for _, k := range keys {
		if bytes.Contains(text, []byte(`"`+k.name+`"`)) {
			names = append(names, "'"+k.name+"'")
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " (with " + strings.Join(names, ", ") + ")"
}

// jsonWalk reads the tokens of a JSON value.
type jsonWalk struct {
	path     string
	text     []byte
	decoder  *json.Decoder
	warnings []string
}

// depthMax is the deepest level of objects in a valid configuration, that of tags and mdns.
const depthMax = 2

// value reads the value of the key called name. It returns false if the JSON is not valid.
func (w *jsonWalk) value(name string, depth int) bool {
	token, err := w.decoder.Token()
	if n, ok := token.(float64); ok && n != math.Trunc(n) {
		w.warn("ignoring the fractional part of %q; write a whole number", name)
	}
	open, nested := token.(json.Delim)
	if err != nil || !nested || depth > depthMax {
		return err == nil && !nested
	}
	seen := make(map[string]bool)
	for w.decoder.More() {
		if open == '{' {
			if token, err = w.decoder.Token(); err != nil {
				return false
			}
			name, _ = token.(string)
			if seen[name] {
				w.warn("%q appears more than once, so its earlier value is ignored; set it only once", name)
			}
			seen[name] = true
		}
		if !w.value(name, depth+1) {
			return false
		}
	}
	_, err = w.decoder.Token()
	return err == nil
}

func (w *jsonWalk) warn(format, name string) {
	text := "" // firstWarnings only counts it; finding each line would take quadratic time
	if len(w.warnings) < warningsMax {
		line, _ := file.Position(w.text[:w.decoder.InputOffset()])
		text = fmt.Sprintf("%s, line %d: "+format, w.path, line, name)
	}
	w.warnings = append(w.warnings, text)
}

// configSuffixes are the ends of file names that suggest a configuration, in lower case.
var configSuffixes = []string{
	".json", ".json.txt", ".jsonc", ".json5", ".jsn", ".jso", ".jsno", ".josn", ".jason",
	".conf", ".config", ".cfg", ".ini", ".yaml", ".yml", ".toml", ".hcl",
}

// ignoredFiles returns warnings about the entries of dir that look like a configuration but are not
// read, or about all of them if none is read. Those in paths, and those that c names, are in use.
// misnamed has the paths of the files among them.
func (c Config) ignoredFiles(dir string, paths []string) (warnings, misnamed []string) {
	entries, _ := os.ReadDir(dir) // none if dir is a file
	if len(entries) == 0 {
		return nil, nil
	}
	own := c.ownFiles()
	isOwn := func(path string) bool { return own.keyOf(path, "") != "" }
	read, _ := filesOf(dir)
	read = slices.DeleteFunc(read, isOwn)
	settings, _ := c.MarshalJSONFile()
	for _, e := range entries {
		name, path := e.Name(), filepath.Join(dir, e.Name())
		isPath := func(p string) bool { return sameFile(p, path) }
		_, isRead := slices.BinarySearch(read, path)
		isSetAside := strings.HasPrefix(name, ".") || strings.HasSuffix(name, ".example")
		if isSetAside || isRead || isOwn(path) || slices.ContainsFunc(paths, isPath) {
			continue
		}
		// A setting may name the file, such as a key file or the script of a handler.
		endsPath := bytes.Contains(settings, []byte("/"+name))
		beginsValue := bytes.Contains(settings, []byte(`"`+name))
		if endsPath || beginsValue {
			continue
		}
		looksLikeConfig := slices.ContainsFunc(configSuffixes, func(s string) bool { return strings.HasSuffix(strings.ToLower(name), s) })
		if !isDir(path) && (looksLikeConfig || len(read) == 0) {
			misnamed = append(misnamed, path)
			warnings = append(warnings, fmt.Sprintf("ignoring %s, because only *.json files in a directory are read; if "+
				"it is a configuration file, convert it to JSON and rename it", journal.QuoteUnprintable(path)))
		} else if filepath.Ext(name) == "" && isJSON(path) {
			misnamed = append(misnamed, path) // without a warning, because it may be another program's
		} else if inner, _ := filesOf(path); isDir(path) && len(slices.DeleteFunc(inner, isOwn)) > 0 {
			warnings = append(warnings, fmt.Sprintf("ignoring the *.json files in %s, because subdirectories are not read; "+
				"if they are configuration files, add a -config-dir for them", journal.QuoteUnprintable(path)))
		}
	}
	return firstWarnings(warnings), misnamed
}

// isJSON reports whether path is a regular file that contains JSON.
func isJSON(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	text, _ := file.ReadText(path, FileBytesMax)
	return json.Valid(text)
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// ignoredValues returns warnings about keys whose last value in the layers is empty or zero, which
// means "not set", although c has another one. An empty secret in a file is reported in any
// case, because a template may have lacked its value. CheckProtections covers the overrides.
func (c Config) ignoredValues(files, overrides []Layer) (warnings []string) {
	for _, k := range keys {
		var last any
		for _, l := range slices.Concat(files, overrides) {
			if v, ok := l[k.name]; ok {
				last = v
			}
		}
		effective := k.in(&c)
		inOverride := slices.ContainsFunc(overrides, func(l Layer) bool { return l[k.name] != nil })
		switch {
		case !k.isUnset(last):
			// The last value takes effect, or no layer has the key.
		case k.protects && inOverride:
			// Either another source has the protection, or the start fails.
		case k.secret:
			warnings = append(warnings, fmt.Sprintf("ignoring %s because it is empty; check for an unset variable, or remove it", k.displayName()))
		case k.kind() == kindList && effective.Len() > 0:
			warnings = append(warnings, fmt.Sprintf("ignoring the empty list for %s, because lists are appended; remove the earlier elements where they are set",
				k.displayName()))
		case k.kind() != kindList && !effective.IsZero():
			warnings = append(warnings, fmt.Sprintf("ignoring the value %q of %s, which means \"not set\", so %q applies; remove it, or set a different value",
				fmt.Sprint(last), k.displayName(), fmt.Sprint(effective.Interface())))
		}
	}
	return warnings
}
