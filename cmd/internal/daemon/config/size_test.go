package config

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// writeConfigs writes n files into the directory d. Each # in content becomes the file's number.
func writeConfigs(t *testing.T, n int, content string) {
	for i := range n {
		testutil.WriteFile(t, fmt.Sprintf("d/%d.json", i), strings.ReplaceAll(content, "#", fmt.Sprint(i)))
	}
}

// Each comparison of two files on the disk allocates, so memory shows a quadratic cost.
func TestManyFilesCostNoMoreForEach(t *testing.T) {
	const files = 1000
	for _, content := range []string{
		`{"retry_join": ["a#", "b#", "c#", "d#", "e#", "f#", "g#", "h#"]}`, `{"snapshot_path": "same"}`, `{"tags_file": "tags#"}`,
	} {
		inSite(t, nil)
		writeConfigs(t, files, content)
		testutil.CheckMemoryLimit(t, files*len(content), files*40<<10, func() {
			_, err := Load([]string{"d"})
			testutil.Require(t, err)
		})
	}
}

func TestDirectoryWithTooManyFilesIsRejected(t *testing.T) {
	inSite(t, nil)
	writeConfigs(t, dirFilesMax+1, "")
	testutil.CheckMemoryLimit(t, dirFilesMax, 32<<20, func() {
		_, err := Load([]string{"d"})
		testutil.Want(t, "error", fmt.Sprintf("%.200v", err), "Error reading 'd': the directory has more than 10000 *.json files")
	})
	testutil.Require(t, os.Remove("d/0.json"))
	_, err := filesOf("d")
	testutil.Require(t, err)
}

func TestInvalidSignersCauseFewWarnings(t *testing.T) {
	inSite(t, nil)
	testutil.Require(t, os.WriteFile("signers", []byte(strings.Repeat("invalid\n", 50_000)), 0o600))
	warnings := Config{AllowedSignersFile: "signers"}.signersWarnings()
	testutil.Want(t, "warnings", len(warnings), warningsMax+1)
	testutil.Want(t, "last warning", warnings[warningsMax], "49990 more warnings of this kind are not shown; fix the ones above first")
}

func TestKeyringFileHasRoomForAFullKeyringOnly(t *testing.T) {
	inSite(t, nil)
	keyringOf := func(n int) string {
		keys := make([]string, n)
		for i := range keys {
			keys[i] = base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32d", i))
		}
		text, err := json.MarshalIndent(keys, "", "        ")
		testutil.Require(t, err)
		return string(text)
	}
	c := Config{KeyringFile: "keyring"}
	for form, text := range testutil.TextForms(keyringOf(1024)) {
		testutil.WriteFile(t, c.KeyringFile, text)
		keys, _, err := c.LoadKeys(nil)
		if err != nil || len(keys) != 1024 {
			t.Errorf("%s: got %d keys and %v", form, len(keys), err)
		}
	}
	huge := keyringOf(100_000)
	testutil.WriteFile(t, c.KeyringFile, huge)
	testutil.CheckMemoryLimit(t, len(huge), 4<<20, func() {
		_, _, err := c.LoadKeys(nil)
		testutil.Want(t, "error", fmt.Sprint(err), "Failed to read keyring file: keyring is larger than 262144 bytes\n"+
			"hint: check the keyring file keyring")
	})
}
