package addrlist

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestRedactOmitsOnlyWhatMayBeSecret(t *testing.T) {
	for addr, want := range map[string]string{
		"provider=aws tag_key=a":                        "provider=...",
		"secret_access_key=a/b":                         "secret_access_key=...",
		`exec:list tag_key=a PASSWORD="b c" d`:          "exec:list tag_key=a PASSWORD=...",
		"exec:list '--token'\ta":                        "exec:list '--token'\t...",
		"exec:list --api-key a":                         "exec:list --api-key ...",
		"exec:curl https://example.com/?role=a&token=b": "exec:curl https://example.com/?role=a&token=...",
	} {
		testutil.Want(t, addr, Redact(addr), want)
	}
	for _, addr := range []string{"web1:7946", "zone=a/web1", "file:/etc/a=b", "exec:/opt/secret/list tag_key=token web"} {
		testutil.Want(t, addr, Redact(addr), addr)
	}
}

// The address is one name that continues after each colon. Searching it repeatedly allocates over
// 4,000 bytes per byte. The limit allows for the race detector, which discards buffers of regexp.
func TestRedactSearchesALongNameOnlyOnce(t *testing.T) {
	addr := strings.Repeat(`"-A:`, 16<<10) + "=/["
	testutil.CheckMemoryLimit(t, len(addr), 512*len(addr), func() { Redact(addr) })
}

func TestCommandIsTruncatedBeforeItsFirstSecret(t *testing.T) {
	for command, want := range map[string]string{
		"notify --password=hunter2 --to ops":          "notify --password=...",
		"TOKEN=hunter2 notify":                        "TOKEN=...",
		"psql postgres://shop:hunter2@db":             "psql postgres://shop:...",
		"curl -u shop:hunter2 db":                     "curl -u shop:...",
		"curl -H 'Authorization: Bearer hunter2' db":  "curl -H 'Authorization:...",
		"curl -H 'X-Api-Key: hunter2' db":             "curl -H 'X-Api-Key:...",
		"TOKEN=hunter2 psql postgres://a:hunter2@db":  "TOKEN=...",
		"notify --token-file /etc/token --key hunter": "notify --token-file ...",
	} {
		testutil.Want(t, command, RedactCommand(command), want)
	}
	// Graphs rely on these names.
	for _, command := range []string{
		"/etc/serf/deploy.sh --host=shop01", "curl http://db:8080/a@b", "notify --token-file /etc/token", "date -u +%H",
	} {
		testutil.Want(t, command, RedactCommand(command), command)
	}
}
