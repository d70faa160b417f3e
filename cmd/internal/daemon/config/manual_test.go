package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

var update = flag.Bool("update", false, "write the table of keys into the manual")

const (
	manualPath  = "../../../../docs/reference/configuration.md"
	manualBegin = "| key | flag | default | meaning |\n|---|---|---|---|\n"
)

func TestManualListsEveryKey(t *testing.T) {
	content, err := os.ReadFile(manualPath)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(content), manualBegin)
	end := strings.Index(rest, "\n\n")
	if !found || end < 0 {
		t.Fatalf("no table of keys in %s", manualPath)
	}
	got, want := rest[:end+1], manualRows()
	if got == want {
		return
	}
	if !*update {
		t.Fatalf("the table of keys in %s is not that of the program; run make update. Want\n%s", manualPath, want)
	}
	if err := os.WriteFile(manualPath, []byte(before+manualBegin+want+rest[end+1:]), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The guides show JSON only as configuration files. Output is in the reference.
func TestManualShowsOnlyFilesThatLoad(t *testing.T) {
	pages, _ := filepath.Glob("../../../../docs/*.md") // the pattern is valid
	block := regexp.MustCompile("(?s)```json\n(.*?)```")
	found := 0
	for _, page := range pages {
		content, err := os.ReadFile(page)
		testutil.Require(t, err)
		for _, m := range block.FindAllStringSubmatch(string(content), -1) {
			found++
			file := filepath.Join(t.TempDir(), "example.json")
			testutil.WriteFile(t, file, m[1])
			if _, err := Load([]string{file}); err != nil {
				t.Errorf("%s: %s%v", page, m[1], err)
			}
		}
	}
	if found < 5 {
		t.Errorf("%d examples found, want at least 5: this test expects another format of the pages", found)
	}
}

// manualRows formats the table of keys.
func manualRows() string {
	var b strings.Builder
	for _, k := range keys {
		flag := ""
		if k.flag != "" {
			flag = "`-" + k.flag + "`"
		}
		help := strings.ReplaceAll(k.help, "|", "\\|")
		if k.negated {
			help = "If `false`, or if the flag is given, " + strings.ToLower(help[:1]) + help[1:]
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.name, flag, k.manualDefault(), help)
	}
	return b.String()
}

// manualDefault formats the default value of k.
func (k key) manualDefault() string {
	c := Default().withProfileTiming()
	switch v := k.field(&c).(type) {
	case *string:
		if *v == "" {
			return ""
		}
		return "`" + *v + "`"
	case *time.Duration:
		return "`" + shortDuration(*v) + "`"
	case *bool:
		return fmt.Sprintf("`%v`", *v)
	case *int:
		return fmt.Sprintf("`%d`", *v)
	}
	return ""
}

// TestEveryKeyIsDescribed also compares the defaults in help texts with the real ones.
func TestEveryKeyIsDescribed(t *testing.T) {
	for _, k := range keys {
		if !strings.HasSuffix(k.help, ".") {
			t.Errorf("%s: the help %q is not a sentence", k.name, k.help)
		}
		c := Default().withProfileTiming()
		if d, ok := k.field(&c).(*time.Duration); ok && k.value != shortDuration(*d) {
			t.Errorf("%s: the help shows %s, the default is %s", k.name, k.value, shortDuration(*d))
		}
	}
}
