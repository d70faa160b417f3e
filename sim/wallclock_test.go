package sim

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// timesOfDay are the permitted uses of the time of day in an agent: for output, or where a wrong
// clock does little harm. Comparisons of times from time.Now use the monotonic clock. All other
// uses must be in this list.
var timesOfDay = []string{
	"agent/discover/respond.go: now.Unix",                         // limits answers per second
	"agent/dns/server.go: now.Unix",                               // a serial number
	"agent/handler/environ.go: e.Deadline.Unix",                   // passed to a script
	"agent/handler/stdinjson.go: e.Deadline.UTC",                  // passed to a script
	"agent/handler/stdinjson.go: e.Deadline.UTC().Format",         // passed to a script
	"agent/journal/sink.go: l.At.Format",                          // printed
	"agent/journal/journal.go: l.At.AppendFormat",                 // printed
	"agent/journal/syslog.go: l.At.Local",                         // printed
	"agent/journal/syslog.go: l.At.Local().Format",                // printed
	"agent/auth/tokens.go: info.ModTime",                          // compared for equality
	"agent/auth/tokens.go: t.info.ModTime",                        // compared for equality
	"agent/httpapi/history.go: e.Deadline.UTC",                    // printed
	"agent/httpapi/history.go: now.UTC",                           // printed
	"agent/httpapi/history.go: time.Now().UTC",                    // printed
	"agent/httpapi/listing.go: e.since.UTC",                       // printed
	"agent/httpapi/listing.go: e.since.UTC().Truncate",            // printed
	"agent/httpapi/stream.go: s.started.UTC",                      // printed
	"agent/httpapi/stream.go: time.Now().UTC",                     // printed
	"agent/rpc/tls.go: a.ModTime",                                 // compared for equality
	"agent/rpc/tls.go: b.ModTime",                                 // compared for equality
	"agent/telemetry/interval.go: a.lastUpdate.Format",            // printed
	"agent/telemetry/interval.go: i.start.Format",                 // printed
	"agent/telemetry/interval.go: now.Truncate",                   // starts at a whole second
	"cmd/serf/man.go: time.Unix",                                  // printed
	"cmd/serf/man.go: date.UTC",                                   // printed
	"cmd/serf/man.go: date.UTC().Format",                          // printed
	"cmd/serf/internal/watch/draw.go: at.Format",                  // printed
	"cmd/serf/internal/watch/watch.go: r.at.Format",               // printed
	"cmd/serf/internal/watch/history.go: now.Sub(accepted).Round", // corrects times of a log
	"cmd/serf/internal/watch/history.go: time.ParseInLocation",    // a time of a log
	"swim/timer.go: start.Round",                                  // detects a monotonic reading
	"swim/timer.go: start.UnixNano",                               // only in simulations
	"swim/timer.go: now.UnixNano",                                 // only in simulations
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
var otherTypes = []string{
	"Round(time.", "Truncate(f.size)", "Truncate(int64(len(", "math.Round", "netip.", "url.Parse", "syntax.Parse", "set.Parse", "state.Local(", "unicode.In(",
}

// This test checks the sources. interop.TestClockChangesDoNotDisturbCluster tests running agents.
func TestDurationsDoNotDependOnTheTimeOfDay(t *testing.T) {
	found := map[string]bool{}
	for _, top := range []string{"agent", "broadcast", "cmd/serf", "eventbus", "membership", "swim", "transport"} {
		err := filepath.WalkDir(filepath.Join("..", top), func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && slices.Contains([]string{"testdata", "memnet", "demo", "release"}, d.Name()):
				return fs.SkipDir
			case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
				return nil
			}
			return usesOfWallClock(path, found)
		})
		if err != nil {
			t.Fatal(err)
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
