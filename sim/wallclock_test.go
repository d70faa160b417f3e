package sim

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// deadlinePackages compute the deadlines of the protocol: the state machine and its real driver.
// Other packages may use the time of day, for example to print it.
var deadlinePackages = []string{
	"agent", "agent/internal/systimer", "broadcast", "eventbus", "membership", "swim", "transport",
}

// timesOfDay are the permitted uses of the time of day in deadlinePackages. Comparisons of times
// from time.Now use the monotonic clock.
var timesOfDay = []string{
	"swim/timer.go: start.Round",    // detects a monotonic reading
	"swim/timer.go: start.UnixNano", // only in simulations
	"swim/timer.go: now.UnixNano",   // only in simulations
	// A wrong clock can only cause an old event to be delivered; see SetPeerTime.
	"eventbus/age.go: now.UnixMilli", "membership/pushpull.go: now.UnixMilli",
}

// readings are the methods of time.Time that drop the monotonic reading or use the time of day, and
// the functions that return a time without a monotonic reading. otherTypes excludes methods of
// other types with the same names.
var readings = []string{
	"Unix", "UnixNano", "UnixMilli", "UnixMicro", "UTC", "Local", "In", "Round", "Truncate", "Format", "AppendFormat", "Date", "Clock",
	"Hour", "Minute", "Second", "Nanosecond", "YearDay", "Weekday", "AddDate", "Parse", "ParseInLocation", "ModTime", "MarshalText",
	"MarshalJSON", "MarshalBinary", "AppendText", "GobEncode",
}

// otherTypes are calls of methods with these names that do not use the time of day.
var otherTypes = []string{"Round(time.", "math.Round", "netip.", "syntax.Parse", "state.Local(", "unicode.In("}

// This test checks the sources. interop.TestClockChangesDoNotDisturbCluster tests running agents.
func TestDurationsDoNotDependOnTheTimeOfDay(t *testing.T) {
	found := map[string]bool{}
	for _, folder := range deadlinePackages {
		files, err := filepath.Glob(filepath.Join("..", folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no sources in %s: %v", folder, err)
		}
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			if err := usesOfWallClock(path, found); err != nil {
				t.Fatal(err)
			}
		}
	}
	for use := range found {
		if !slices.Contains(timesOfDay, use) {
			t.Errorf("%s: new use of the time of day. Compute durations from two times of time.Now. If this use is harmless, add it to timesOfDay", use)
		}
	}
	for _, use := range timesOfDay {
		if !found[use] {
			t.Errorf("%s: no longer exists; remove it from timesOfDay", use)
		}
	}
}

// usesOfWallClock adds the calls of a file that are in readings.
func usesOfWallClock(path string, found map[string]bool) error {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, func(n ast.Node) bool {
		call, is := n.(*ast.CallExpr)
		if !is {
			return true
		}
		s, is := call.Fun.(*ast.SelectorExpr)
		if !is || !slices.Contains(readings, s.Sel.Name) {
			return true
		}
		text := printed(call)
		if !slices.ContainsFunc(otherTypes, func(other string) bool { return strings.Contains(text, other) }) {
			found[filepath.ToSlash(strings.TrimPrefix(path, ".."+string(filepath.Separator)))+": "+printed(s)] = true
		}
		return true
	})
	return nil
}

// printed returns the source of an expression.
func printed(e ast.Expr) string {
	var b strings.Builder
	_ = printer.Fprint(&b, token.NewFileSet(), e) // a Builder never fails
	return b.String()
}
