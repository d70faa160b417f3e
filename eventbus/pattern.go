package eventbus

import (
	"fmt"
	"math"
	"regexp"
	"regexp/syntax"
	"strings"
)

// wideMax is the maximum number of wide character classes in a pattern. Each takes milliseconds and
// many KiB to parse, although it is only a few bytes long. These are Unicode classes such as \pL,
// which has 700 ranges, and ranges that end beyond ASCII: with (?i), the parser visits each of
// their characters.
const wideMax = 8

// The cost of a pattern is known only after parsing, so these limits bound the parser's own work.
const (
	// parsedBytesMax is the maximum length of a pattern. The parser needs up to 250 bytes for each.
	parsedBytesMax = 64 << 10
	// unclosedMax is the maximum number of "[:" without a later ":]". For each, the parser searches
	// the rest of the pattern for the end of a class such as [:alpha:].
	unclosedMax = 256
)

// CompilePattern compiles a regular expression in RE2 syntax that another host has sent. Short
// patterns can use much memory: a{1000} has a thousand instructions. CompilePattern therefore
// returns an error, before it compiles the pattern, if the cost exceeds costMax or if parsing would
// be too costly.
//
// The cost is the number of instructions and of runes in character classes. A cost of 16384 uses
// about 4 MB.
func CompilePattern(pattern string, costMax int) (re *regexp.Regexp, cost int, err error) {
	re, instructions, runes, err := compilePattern(pattern, costMax)
	return re, instructions + runes, err
}

func compilePattern(pattern string, costMax int) (re *regexp.Regexp, instructions, runes int, err error) {
	if err := checkParsingCost(pattern); err != nil {
		return nil, 1, 0, err
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, 1, 0, err
	}
	estimate, runes := patternCost(parsed)
	estimate += 2 // the first and the last instruction are always fail and match
	if cost := estimate + int64(runes); cost > int64(costMax) {
		return nil, 1, 0, fmt.Errorf("too expensive (%d > %d instructions)", cost, costMax)
	}
	re, err = regexp.Compile(pattern)
	return re, int(estimate), runes, err
}

// checkParsingCost returns an error if the parser would need too much time or memory.
func checkParsingCost(pattern string) error {
	if len(pattern) > parsedBytesMax {
		return fmt.Errorf("too expensive (%d > %d bytes)", len(pattern), parsedBytesMax)
	}
	if n := countWide(pattern); n > wideMax {
		return fmt.Errorf("too expensive (%d > %d non-ASCII character classes)", n, wideMax)
	}
	if n := strings.Count(pattern[strings.LastIndex(pattern, ":]")+1:], "[:"); n > unclosedMax {
		return fmt.Errorf(`too expensive (%d > %d occurrences of "[:" without ":]")`, n, unclosedMax)
	}
	return nil
}

// countWide returns the number of wide character classes; see wideMax. It does not parse the
// pattern, and may also count literal text.
func countWide(pattern string) int {
	n := strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`) + strings.Count(pattern, `-\x`)
	for i := 1; i < len(pattern); i++ {
		if pattern[i-1] == '-' && pattern[i] >= 0x80 {
			n++
		}
	}
	return n
}

// patternCost returns an upper estimate of the number of instructions of re, and the number of
// runes in its character classes, which repetitions share. The parser has already limited nesting,
// and repetitions to a total of 1000.
func patternCost(re *syntax.Regexp) (instructions int64, runes int) {
	for _, sub := range re.Sub {
		i, r := patternCost(sub)
		instructions, runes = instructions+i+1, runes+r
	}
	switch re.Op {
	case syntax.OpLiteral:
		instructions += int64(len(re.Rune))
	case syntax.OpCharClass:
		runes += len(re.Rune)
	case syntax.OpRepeat:
		instructions *= int64(max(1, re.Min+1, re.Max))
	}
	// The parser allows hundreds of nested {1}. Each doubles the estimate, which would overflow.
	return min(instructions+2, math.MaxInt32), runes
}
