package eventbus

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// bombs are short patterns with a high cost: 200,000 instructions, tables of all letters, and
// ranges of 125,000 characters.
var bombs = []string{
	strings.Repeat("x{1000}", 200),
	strings.Repeat(`\pL`, 400),
	"(?i)[" + strings.Repeat("B-\U0001e942", 150) + "]",
	`(?i)[` + strings.Repeat(`B-\x{1e942}`, 100) + "]",
	`[` + strings.Repeat(`\pL`, 400) + "]",
}

func TestExpensivePatternsAreRejectedBeforeTheyUseMemory(t *testing.T) {
	for _, pattern := range bombs {
		testutil.CheckMemoryLimit(t, len(pattern), 256<<10, func() {
			if _, _, err := CompilePattern(pattern, programMax); err == nil || !strings.Contains(err.Error(), "too expensive") {
				t.Errorf("%.20q…: got error %v", pattern, err)
			}
		})
	}
}

func TestLongPatternsAreRejectedBeforeTheyAreParsed(t *testing.T) {
	for pattern, want := range map[string]string{
		strings.Repeat(".*", 1<<19):                        "(1048576 > 65536 bytes)",
		strings.Repeat("[:", 1<<19):                        "(1048576 > 65536 bytes)",
		strings.Repeat("[:", 1<<15):                        `(32768 > 256 occurrences of "[:"`,
		"[[:alpha:]][" + strings.Repeat("[:x", 1000) + "]": `(1000 > 256 occurrences of "[:"`,
	} {
		testutil.CheckMemoryLimit(t, len(pattern), 64<<10, func() {
			if _, _, err := CompilePattern(pattern, 1<<15); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("%.20q…: got error %.100v, want %s", pattern, err, want)
			}
		})
	}
}

func TestPatternsWithinTheParsersLimitsAreAccepted(t *testing.T) {
	for _, pattern := range []string{
		"[" + strings.Repeat("a", parsedBytesMax-2) + "]",
		strings.Repeat("[:.]x", unclosedMax),
		strings.Repeat("[[:digit:]]x", 1000),
	} {
		if _, _, err := CompilePattern(pattern, 1<<15); err != nil {
			t.Errorf("%.20q…: %.100v", pattern, err)
		}
	}
}

func TestUsefulPatternsAreAccepted(t *testing.T) {
	for _, pattern := range []string{
		"", "^web-[0-9]+$", `^[\p{L}\p{N}]{1,63}$`, "(?i)^(" + strings.Repeat("web-ä|", 7) + "db)$", strings.Repeat(`host-\d+|`, 140) + "x", "a{0,1000}",
		"(?i)[а-я]+", strings.Repeat("a-b", 400),
	} {
		if _, _, err := CompilePattern(pattern, programMax); err != nil {
			t.Errorf("%.20q…: %v", pattern, err)
		}
	}
}

func TestWideClassesOfAnExpressionAreBounded(t *testing.T) {
	for _, class := range []string{`\pN`, `\P{Lu}`, "[a-\u00e9]", `[a-\xe9]`} {
		if _, _, err := CompilePattern(strings.Repeat(class, wideMax), 1<<20); err != nil {
			t.Errorf("%d of %s: %v", wideMax, class, err)
		}
		if _, _, err := CompilePattern(strings.Repeat(class, wideMax+1), 1<<20); err == nil || !strings.Contains(err.Error(), "too expensive (9 > 8 non-ASCII character classes") {
			t.Errorf("%d of %s: got %v", wideMax+1, class, err)
		}
	}
}

// Each expression alone is allowed, but all together are too expensive.
func TestWideClassesOfOneQueryAreBounded(t *testing.T) {
	var m matcher
	var filters [][]byte
	for i := range 100 {
		filters = append(filters, appendTagFilter(nil, "t", "(?i)[B-\U0001e942]|("+strings.Repeat("x", i)+")?"))
	}
	if !matches(&m, filters[50:55], "a", nil) {
		t.Error("five expressions did not match")
	}
	if matches(&m, filters, "a", nil) {
		t.Error("a hundred expressions were all matched")
	}
	if got := len(m.expressions); got > 30 {
		t.Errorf("%d expressions were compiled", got)
	}
}

// The result must equal that of package regexp, and the program must not exceed the returned cost.
func FuzzCompilePattern(f *testing.F) {
	for _, pattern := range append(bombs, "", "((a*)*)*(x{1000})", `(?i)[\pL-]{2,}|^\x{1e942}?`, "(a|b|c){3,5}", `\Qab\E`, "(?:", `[[:^ascii:]]`) {
		f.Add(pattern)
	}
	f.Fuzz(func(t *testing.T, pattern string) {
		if len(pattern) > patternBytesMax {
			return
		}
		var re *regexp.Regexp
		var cost int
		var err error
		testutil.CheckMemoryLimit(t, len(pattern), expressionMemory+64*len(pattern), func() { re, cost, err = CompilePattern(pattern, programMax) })
		if err != nil {
			if strings.HasPrefix(err.Error(), "too expensive") {
				return
			}
			if _, want := regexp.Compile(pattern); want == nil || want.Error() != err.Error() {
				t.Fatalf("%q: got error %v, the library returns %v", pattern, err, want)
			}
			return
		}
		if re.String() != pattern {
			t.Fatalf("%q became %q", pattern, re)
		}
		parsed, err := syntax.Parse(pattern, syntax.Perl)
		if err != nil {
			t.Fatal(err)
		}
		program, err := syntax.Compile(parsed.Simplify())
		if err != nil || len(program.Inst) > cost {
			t.Fatalf("%q: got %d instructions and error %v at a cost of %d", pattern, len(program.Inst), err, cost)
		}
	})
}

func TestOpenRepetitionsAndClassesHaveACost(t *testing.T) {
	for _, pattern := range []string{"a{500,}", `\pL`} {
		_, _, err := CompilePattern(pattern, 500)
		testutil.Want(t, pattern+" is rejected", err != nil, true)
	}
}

// Each {1} doubles the estimated cost, which must not wrap around to a low one.
func TestNestedRepetitionsDoNotHideTheCost(t *testing.T) {
	pattern := strings.Repeat("x{1000}", 20)
	for depth := range 100 {
		_, cost, err := CompilePattern(pattern, programMax)
		if err == nil || !strings.Contains(err.Error(), "too expensive") {
			t.Fatalf("depth %d: got cost %d and error %v", depth, cost, err)
		}
		pattern = "(?:" + pattern + "){1}"
	}
}
