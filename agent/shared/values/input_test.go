package values_test

import (
	"os"
	"strings"
	"testing"

	. "serf/agent/shared/values"
	"serf/sim/testutil"
)

// withoutHistory has the values of the files in testdata. A release whose entries had no history
// wrote them, and they must open forever.
var withoutHistory = map[string]string{
	"x": "on", "db.primary": "[fd00::6]:5432", "motd": `Köln <b>"&" \ 🏰`, "prefix": "[eu] ", "blank": " ",
}

func readTestdata(t *testing.T, name string) string {
	content, err := os.ReadFile("testdata/" + name)
	testutil.Require(t, err)
	return string(content)
}

func TestFileWithoutHistoryOpensWhole(t *testing.T) {
	content := readTestdata(t, "without-history.values")
	_, before, err := DecodeFile([]byte(content))
	testutil.Require(t, err)
	withSite(t, 0, func(s *site) {
		s.startWithFile(0, content)
		s.start(1)
		s.wantAll(withoutHistory)
		s.crash(0, 1)
		_, after, err := DecodeFile([]byte(s.read(1)))
		testutil.Require(s.t, err)
		testutil.WantEqual(s.t, "the entries on another host", after.Entries, before.Entries)
		testutil.Want(s.t, "has the deletion", after.Entries["old"].Stamp > 0, true)
	})
}

func TestBackupsAreReadInAllTextForms(t *testing.T) {
	for _, name := range []string{"without-history.values", "without-history.json"} {
		for form, content := range testutil.TextForms(readTestdata(t, name)) {
			texts, err := DecodeBackup([]byte(content))
			testutil.Require(t, err)
			testutil.WantEqual(t, name+" as "+form, texts, withoutHistory)
		}
	}
}

func TestBackupMayHaveCommentsAndAValueCalledValue(t *testing.T) {
	texts, err := DecodeBackup([]byte(`{"note":{"by":"ops"},"values":{"value":{"value":"on","note":"why"}}}`))
	testutil.Require(t, err)
	testutil.WantEqual(t, "the texts", texts, map[string]string{"value": "on"})
}

func TestDoubtfulInputIsRejectedWithItsCause(t *testing.T) {
	damaged := strings.Replace(readTestdata(t, "without-history.values"), "5432", "5433", 1)
	for _, c := range []struct {
		decode        func([]byte) (map[string]string, error)
		content, want string
	}{
		{DecodeBackup, "", "the file is empty"},
		{DecodeBackup, `{"values":{}}`, "does not have any values"},
		{DecodeBackup, `{"error":"no agent"}`, "does not have any values"},
		{DecodeBackup, `{"x":"on"}`, "want the output of serf values -format=json"},
		{DecodeBackup, `{"values":{"x":"on"}}`, "unexpected string"},
		{DecodeBackup, `{"values":{"port":{"value":5432}}}`, "unexpected number"},
		{DecodeBackup, `{"values":{"x":{"by":"web1"}}}`, `"x" has no value`},
		{DecodeBackup, `{"values":{"x":{"value":"a"},"x":{"value":"b"}}}`, `duplicate object member name at "/values/x"`},
		{DecodeBackup, `{"values":{"x":{"value":"a"}`, "is missing"},
		{DecodeBackup, "{\"values\":{\"x\":{\"value\":\"K\xf6ln\"}}}", "not valid in UTF-8"},
		{DecodeBackup, `{"values":{"host":{"value":"a","port":{"value":"1"}}}}`, `"port" is not directly in "values"`},
		{DecodeBackup, `{"values":{"host":{"value":"a"}},"port":{"value":"1"}}`, `"port" is not directly in "values"`},
		{DecodeBackup, damaged, "damaged"},
		{DecodeBackup, "DB_HOST=10.0.0.6\n", "not a JSON object: want the output of serf values"},
		{DecodeBackup, "# production\nURL=${HOST}/shop\n", "not a JSON object: want the output"},
		{DecodeBackup, "[db]\nhost = 10.0.0.6\n", "not a JSON object: want the output"},
		{DecodeBackup, "values:\n  x: {value: on}\n", "not a JSON object: want the output"},
		{DecodeBackup, "# production\n" + `{"values":{"x":{"value":"a"}}}`, "remove this comment"},
		{DecodePatch, "db.port=5432", "not a JSON object: want an object with strings"},
		{DecodePatch, `'{"x":"a"}'`, `use " to quote strings`},
		{DecodePatch, `{"x":""}`, "use null"},
		{DecodePatch, `{"x":"a","x":null}`, "duplicate"},
		{DecodePatch, `{"x":"\ud83d"}`, "surrogate"},
		{DecodePatch, `{"port":5432}`, "want an object with strings"},
		{DecodePatch, `["x"]`, "unexpected array"},
	} {
		if texts, err := c.decode([]byte(c.content)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: got %v, %v; want %q", c.content, texts, err, c.want)
		}
	}
}
