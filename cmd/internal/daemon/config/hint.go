package config

import (
	"cmp"
	"fmt"
	"strings"

	"serf/agent/shared/typo"
)

// scriptError is fmt.Errorf for a text of HashiCorp Serf. Scripts match on it, so it must not
// change, not even its capital letter.
func scriptError(format string, args ...any) error { return fmt.Errorf(format, args...) }

// prefixed adds prefix to the text of err. It returns nil if err is nil.
func prefixed(prefix string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", prefix, err)
}

// withHints returns err with the hints that are not empty.
func withHints(err error, hints ...string) error {
	for _, h := range hints {
		if err != nil && h != "" {
			err = fmt.Errorf("%w\nhint: %s", err, h)
		}
	}
	return err
}

// typeHint returns how to write a value of k.
func typeHint(k key) string {
	form := map[kind]string{
		kindText:     "a string in quotation marks",
		kindBool:     "true or false, without quotation marks",
		kindNumber:   "a number of up to 9 digits, without quotation marks",
		kindDuration: `a string with a unit, such as "30s"`,
		kindTags:     `an object with quoted values, such as {"port_http": "80"}`,
		kindList:     "a list of strings, such as " + cmp.Or(listExamples[k.name], `["a", "b"]`),
	}[k.kind()]
	return fmt.Sprintf("write '%s' as %s", k.name, form)
}

var listExamples = map[string]string{
	"checks": `["http=/healthz"]`, "event_handlers": `["user:deploy=/usr/local/bin/deploy"]`,
	"start_join": `["10.0.0.1"]`, "retry_join": `["10.0.0.1"]`,
}

// suggestKey returns the key that was probably meant by name, or "".
func suggestKey(name string) string {
	if len(name) > typo.WordBytesMax {
		return ""
	}
	var names []string
	normalized := normalizeKey(name)
	for _, k := range keys {
		if k.flag == name || normalizeKey(k.name) == normalized {
			return k.name
		}
		names = append(names, k.name)
	}
	best := typo.Nearest(name, names)
	// Old modules and Consul have names such as bind_addr.
	if stem, ok := strings.CutSuffix(normalized, "addr"); ok && stem != "" && best == "" {
		return suggestKey(stem)
	}
	return best
}

// normalizeKey returns name in lower case, without separators and with one word for each concept.
func normalizeKey(name string) string { return keyWords.Replace(strings.ToLower(name)) }

var keyWords = strings.NewReplacer("_", "", "-", "", ".", "", "address", "addr", "path", "file")

// listHint returns a hint if the file contains a list instead of an object: a list of keys is a
// keyring.
func listHint(value any) string {
	list, _ := value.([]any)
	for _, v := range list {
		if text, _ := v.(string); !isKey(text) {
			return ""
		}
	}
	if len(list) == 0 {
		return ""
	}
	return "this is a keyring file: pass it with 'keyring_file' (-keyring-file), and keep it out of the -config-dir directory"
}

// tagsHint returns a hint if the file has no known keys: an object that contains only strings is a
// tags file.
func tagsHint(members map[string]any) string {
	for _, v := range members {
		if _, ok := v.(string); !ok {
			return ""
		}
	}
	return "if this is a tags file, pass it with 'tags_file' (-tags-file), and keep it out of the -config-dir directory"
}
