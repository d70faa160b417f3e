package testutil

import "strings"

// Tags reads tags that are given as "KEY=VALUE ...".
func Tags(text string) map[string]string {
	tags := make(map[string]string)
	for tag := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(tag, "=")
		tags[key] = value
	}
	return tags
}
