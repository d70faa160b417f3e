package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"serf/agent/shared/file"
)

// decode returns the Layer in the content of a configuration file. It reads only the first JSON
// value; null sets nothing. One error contains all problems. They have the texts of HashiCorp Serf,
// because scripts and people search for them.
func decode(content []byte) (Layer, error) {
	content, err := file.DecodeText(content)
	if err != nil {
		return nil, err
	}
	var value any
	if err := json.NewDecoder(bytes.NewReader(content)).Decode(&value); err != nil {
		return nil, withHints(err, file.SyntaxHint(content, err))
	}
	d := decoder{layer: make(Layer)}
	switch value := value.(type) {
	case nil:
		// A file with only null sets nothing.
	case map[string]any:
		d.object("", value)
	default:
		return nil, withHints(fmt.Errorf(`'' expected a map or struct, got "%s"`, jsonType(value)), listHint(value))
	}
	return d.layer, withHints(d.err(), d.hints...)
}

// decoder collects the values and the problems of one file.
type decoder struct {
	layer     Layer
	problems  []string // each names its field; the first problemsMax
	omitted   int      // number of further problems
	durations []error  // reported only without problems; they do not name the field
	hints     []string // suggestions; the first hintsMax
}

// If the file is not a configuration, it can have thousands of problems. The first ones are enough.
const (
	problemsMax = 50
	hintsMax    = 10
)

// err returns the problems as one error, sorted by field.
func (d *decoder) err() error {
	if len(d.problems) == 0 {
		return errors.Join(d.durations...)
	}
	slices.Sort(d.problems)
	if d.omitted > 0 {
		d.problems = append(d.problems, fmt.Sprintf("and %d more", d.omitted))
	}
	return fmt.Errorf("decoding failed due to the following error(s):\n\n%s", strings.Join(d.problems, "\n"))
}

func (d *decoder) problem(format string, args ...any) {
	if len(d.problems) == problemsMax {
		d.omitted++
		return
	}
	d.problems = append(d.problems, fmt.Sprintf(format, args...))
}

// object removes the keys that begin with prefix from members. The case of key names does not
// matter, but exact matches come first. The remaining members are unknown keys.
func (d *decoder) object(prefix string, members map[string]any) {
	left := maps.Clone(members)
	for _, k := range keys {
		name, ok := strings.CutPrefix(k.name, prefix)
		if !ok || strings.Contains(name, ".") {
			continue
		}
		if v := popKey(left, name); v != nil {
			d.value(k, v)
		}
	}
	if prefix == "" {
		d.mdns(left)
	}
	if len(left) == 0 {
		return
	}
	owner := strings.TrimSuffix(prefix, ".")
	if owner == "" {
		owner = "agent.Config"
	}
	unknown := slices.Sorted(maps.Keys(left))
	d.problem("'%s' has invalid keys: %s", owner, strings.Join(unknown, ", "))
	for _, name := range unknown[:min(len(unknown), hintsMax)] {
		if k := suggestKey(prefix + name); k != "" {
			hint := fmt.Sprintf("unknown key '%s'; did you mean '%s'?", prefix+name, k)
			// A file cannot have the name with the dot, so the hint shows the object.
			if object, inner, isNested := strings.Cut(k, "."); isNested && prefix == "" {
				meant := fmt.Sprintf("{%q: {%q: ...}}", object, inner)
				hint = fmt.Sprintf("unknown key '%s'; did you mean %s?", name, meant)
			}
			d.hints = append(d.hints, hint)
		}
	}
	known := len(members) - len(left)
	if _, ok := members["role"]; ok {
		known-- // also the most common tag, so it does not prove that this is a configuration
	}
	if prefix == "" && known == 0 && len(d.hints) == 0 {
		d.hints = append(d.hints, tagsHint(members))
	}
}

// mdns removes the only nested object from members.
func (d *decoder) mdns(members map[string]any) {
	switch v := popKey(members, "mdns").(type) {
	case nil:
		// The object is missing or null, and sets nothing.
	case map[string]any:
		d.object("mdns.", v)
	default:
		d.problem(`'mdns' expected a map or struct, got "%s"`, jsonType(v))
	}
}

// popKey removes a member and returns its value, or nil. The case of name does not matter. If
// several names match and none exactly, the first in byte order is used.
func popKey(members map[string]any, name string) any {
	found := name
	if _, exact := members[name]; !exact {
		for n := range members {
			if strings.EqualFold(n, name) && (found == name || n < found) {
				found = n
			}
		}
	}
	v := members[found]
	delete(members, found)
	return v
}

// value stores one value of k, or records a problem.
func (d *decoder) value(k key, v any) {
	problems := len(d.problems)
	defer func() {
		if len(d.problems) > problems && len(d.hints) < hintsMax {
			d.hints = append(d.hints, typeHint(k))
		}
	}()
	switch k.kind() {
	case kindText:
		storeAs[string](d, k, "string", v)
	case kindBool:
		storeAs[bool](d, k, "bool", v)
	case kindNumber:
		d.number(k, v)
	case kindDuration:
		d.duration(k, v)
	case kindList:
		d.list(k, v)
	case kindTags:
		d.tags(k, v)
	}
}

// storeAs stores v if it has the type T. want is the JSON name of T.
func storeAs[T any](d *decoder, k key, want string, v any) {
	if typed, ok := v.(T); ok {
		d.layer[k.name] = typed
		return
	}
	d.mismatch(k.name, want, v)
}

func (d *decoder) mismatch(path, want string, v any) {
	d.problem("'%s' expected type '%s', got unconvertible type '%T'", path, want, v)
}

// number stores a number without its fraction, like HashiCorp Serf.
func (d *decoder) number(k key, v any) {
	f, ok := v.(float64)
	switch {
	case !ok:
		d.mismatch(k.name, "int", v)
	case f > math.MaxInt32 && f < math.MaxInt64 && (strings.HasPrefix(k.name, "query_") || k.name == "retry_max_attempts"):
		d.layer[k.name] = math.MaxInt32 // a way to write "no limit"
	case math.Abs(f) > math.MaxInt32:
		d.problem("'%s' is out of range: %v", k.name, f)
	default:
		d.layer[k.name] = int(f)
	}
}

const durationHint = "%s must be a duration such as 500ms, 30s or 1h30m"

func (d *decoder) duration(k key, v any) {
	text, ok := v.(string)
	if !ok {
		d.mismatch(k.name, "string", v)
		return
	}
	if text == "" {
		return
	}
	value, err := ParseDuration(text)
	if err != nil {
		d.durations = append(d.durations, err)
		d.hints = append(d.hints, fmt.Sprintf(durationHint, "'"+k.name+"'"))
		return
	}
	d.layer[k.name] = value
}

func (d *decoder) list(k key, v any) {
	entries, ok := v.([]any)
	if !ok {
		d.problem("'%s' source data must be an array or slice, got %s", k.name, jsonType(v))
		return
	}
	texts := make([]string, 0, len(entries))
	for i, e := range entries {
		text, ok := e.(string)
		if !ok && e != nil {
			d.mismatch(fmt.Sprintf("%s[%d]", k.name, i), "string", e)
		}
		texts = append(texts, text)
	}
	d.layer[k.name] = texts
}

func (d *decoder) tags(k key, v any) {
	entries, ok := v.(map[string]any)
	if !ok {
		d.mismatch(k.name, "map[string]string", v)
		return
	}
	tags := make(map[string]string, len(entries))
	for name, e := range entries {
		text, ok := e.(string)
		if !ok && e != nil {
			d.mismatch(fmt.Sprintf("%s[%s]", k.name, name), "string", e)
		}
		tags[name] = text
	}
	d.layer[k.name] = tags
}

// jsonType returns the name of the JSON type of v.
func jsonType(v any) string {
	switch v.(type) {
	case []any:
		return "slice"
	case map[string]any:
		return "map"
	}
	return fmt.Sprintf("%T", v)
}
