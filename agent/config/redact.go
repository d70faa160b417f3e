package config

import (
	"maps"
	"strings"

	"serf/agent/auth"
	"serf/agent/file"
)

// This file replaces a secret that was given instead of the path of its file. That happens before
// the value is used, so that no error, warning or report can quote it.

// redactors has the keys that name a file with a secret, or with the public part of one, which is
// easily confused with it.
var redactors = map[string]func(path string) string{
	"encrypt_key_file": file.Redact, "keyring_file": redactUnlessNew,
	"rpc_auth_file": file.Redact, "auth_tokens_file": redactTokensFile,
	"rpc_tls_cert": file.Redact, "rpc_tls_key": file.Redact, "rpc_tls_client_ca": file.Redact,
	"http_tls_cert": file.Redact, "http_tls_key": file.Redact, "http_tls_client_ca": file.Redact,
	"allowed_signers_file": redactUnlessNew,
}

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
	for name, redact := range redactors {
		if path, isSet := l[name].(string); isSet {
			l[name] = redact(path)
		}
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
