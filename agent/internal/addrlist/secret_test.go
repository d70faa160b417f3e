package addrlist

import (
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestRedactOmitsOnlyWhatMayBeSecret(t *testing.T) {
	for addr, want := range map[string]string{
		"provider=aws tag_key=a":                        "provider=...",
		"secret_access_key=a/b":                         "secret_access_key=...",
		`exec:list tag_key=a PASSWORD="b c" d`:          "exec:list tag_key=a PASSWORD=...",
		"exec:list --api-key a":                         "exec:list --api-key ...",
		"exec:curl https://example.com/?role=a&token=b": "exec:curl https://example.com/?role=a&token=...",
	} {
		testutil.Want(t, addr, Redact(addr), want)
	}
	for _, addr := range []string{"web1:7946", "zone=a/web1", "file:/etc/a=b", "exec:/opt/secret/list tag_key=token web"} {
		testutil.Want(t, addr, Redact(addr), addr)
	}
}

func TestPathsOfSecretsAreKeptOnRequest(t *testing.T) {
	for _, addr := range []string{
		"web1:7946",
		"exec:list --token-file /etc/serf/cloud.token --region eu",
		"exec:list --credentials-file=/no/such/file --password-path  ~/.password",
		"exec:env AWS_SHARED_CREDENTIALS_FILE=/etc/serf/aws list",
		"exec:env GOOGLE_APPLICATION_CREDENTIALS=" + filepath.Join(t.TempDir(), "serf", "Key.json") + " list",
		`exec:list --tokenFile "/etc/my cloud/token" '--secrets-dir' /run/secrets`,
		`exec:sh -c "list --token-file cloud.token"`,
	} {
		testutil.Want(t, addr, RedactExceptPaths(addr), addr)
	}
}

func TestSecretsAreOmittedBesidePaths(t *testing.T) {
	// A bar marks where the address is truncated.
	for _, text := range []string{
		"provider=|aws token_file=/etc/token",
		"exec:list --token |hunter2 --token-file /etc/token",
		"exec:list --token-file /etc/token --password |hunter2",
		"exec:list --token-file /etc/token '--password' |hunter2",
		"exec:list --token-file /etc/token\t--password\t|hunter2",
		"exec:curl https://example.com/?token_file=/etc/token&secret=|hunter2",
		"exec:list --token-file |hunter2",
		"exec:list --token-file |--password hunter2",
		"exec:list --credentials-file=|/JalrXUtnFEMI/K7MDENG/bPxRfiCY",
		`exec:list --credentials-file |'{"key": "hunter2"}'`,
		"exec:list --password |/hunter2",
		"exec:list --password |//hunter2/hunter2",
		"exec:list --password |hunter2.key",
		"exec:list --password |secret.go",
	} {
		shown, rest, _ := strings.Cut(text, "|")
		testutil.Want(t, text, RedactExceptPaths(shown+rest), shown+"...")
	}
}
