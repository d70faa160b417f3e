package config

import (
	"maps"
	"strings"

	"serf/agent/auth"
	"serf/agent/shared/file"
)

// This file replaces a secret that was given instead of the path of its file. That happens before
// the value is used, so that no error, warning or report can quote it.

// Paths returns the paths of all files that c names.
func (c Config) Paths() (paths []string) {
	for _, k := range keys {
		if k.isPath() && k.in(&c).String() != "" {
			paths = append(paths, k.in(&c).String())
		}
	}
	return paths
}

// keepPath is for a file without secrets that the agent creates. Any name works for it, also one
// that looks like a key.
func keepPath(path string) string { return path }

// redactUnlessNew is file.Redact for a file that may be created later. It keeps a name such as
// KeyringOfProduction2026.
func redactUnlessNew(path string) string {
	if isKey(path) || strings.ContainsAny(path, "\n\"[= ") {
		return file.Redact(path)
	}
	return path
}

// redacted returns a copy of l without secrets in place of paths.
func (l Layer) redacted() Layer {
	l = maps.Clone(l)
	for _, k := range keys {
		path, isSet := l[k.name].(string)
		if !isSet || !k.isPath() {
			continue
		}
		redact := k.redact
		if redact == nil {
			redact = file.Redact
		}
		l[k.name] = redact(path)
	}
	return l
}

// redactTokensFile is file.RedactToken, except for a name that is too short for a valid token.
func redactTokensFile(path string) string {
	if !strings.Contains(path, " ") && auth.CheckToken(path) != nil {
		return file.Redact(path)
	}
	return file.RedactToken(path)
}

// redactPath hides the secret of k if it was given instead of the path of its file. rpc_auth can be
// any word, so Load keeps such a value, and it is hidden only when the file cannot be read.
func (k key) redactPath(path string) string {
	if k.name == "rpc_auth" {
		return file.RedactToken(path)
	}
	return file.Redact(path)
}
