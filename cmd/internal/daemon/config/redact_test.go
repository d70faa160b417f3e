package config

import (
	"regexp"
	"slices"
	"testing"

	"serf/agent/shared/file"
)

// A key that is not marked as a path would print a secret that was given instead of its file.
func TestKeysThatNameFilesAreMarkedAsPaths(t *testing.T) {
	name := regexp.MustCompile(`[_.](file|path|dir|cert|ca|tls_key)s?$`)
	help := regexp.MustCompile(`^(PEM file|File|Directory|Path) (that|with|to|of|for|in)\b`)
	for _, k := range keys {
		namesFile := name.MatchString(k.name) || help.MatchString(k.help) || k.redact != nil || k.writes != nil
		if namesFile && !k.isPath() {
			t.Errorf(`%s names a file: give it the value "path"`, k.name)
		}
		if k.isPath() && k.kind() != kindText {
			t.Errorf("%s is not a single path: extend Layer.redacted and Config.Paths", k.name)
		}
	}
}

func TestSecretInPlaceOfAnyPathIsRedacted(t *testing.T) {
	const secret = "MDEyMzQ1Njc4OWFiY2RlZg=="
	// The agent creates these files under any name. Its messages hide what Paths returns.
	kept := []string{"tags_file", "release_file", "snapshot_path"}
	for _, k := range keys {
		if !k.isPath() {
			continue
		}
		want := file.Redacted
		if slices.Contains(kept, k.name) {
			want = secret
		}
		if got := Default().Merge(Layer{k.name: secret}.redacted()).Paths(); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got the paths %q, want %q", k.name, got, want)
		}
	}
}
