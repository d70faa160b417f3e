package lint

import (
	"go/ast"
	"go/build"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// countersForTests lists the counters that the agent does not show, by type. Only tests, the
// simulator and embedding programs read them. A counter of dropped input or of a reached limit
// belongs here only if another one shows the same incident.
var countersForTests = map[string]string{
	"agent.stats": "iterations",
	"broadcast.Stats": `
		Pushed Replaced Sent Transmits TransmitBytes
		Refused      # shown as messages_too_large
		FinishedLost # the owners take the notifications after each input`,
	"eventbus.QueryStats": `
		Sent Repeated Responded RespondedByStream CompletedEarly TimedOut RelayPassedOn RelayToSelf
		Duplicate BelowMin Filtered AckUnwanted
		AnswerLate                               # also copies of replies, after a query is complete
		Malformed AnswerMalformed RelayMalformed # shown as messages_malformed`,
	"eventbus.UserStats": `
		Duplicate BelowMin
		Malformed # shown as messages_malformed`,
	"membership.Counters": `
		Forced Held HeldExpired EventUnheard StateEventNews EventsFetched Fetches Repairs JoinHeld
		Refutes Reasserts IntentStored IntentUsed PruneDeferred PruneCancelled PrunesRepeated
		ConflictVotes ConflictsLost ReconnectsSkipped Rejoins QueueWarnings
		# Input without news.
		StateEmpty LeaveStale JoinStale LeftRepeated IntentStale IntentExpired LeaveUnknown
		LeaveNotAlive UpdateUnknown
		QueuePruned      # shown as intent_queue_dropped, event_queue_dropped or query_queue_dropped
		StateEventFailed # shown as lamport_times_refused, events_same_time_dropped or messages_too_large`,
	"membership/coordinate.Stats": "Updates PayloadEmpty",
	"swim.Stats": `
		PingsAnswered ProbesMoved ProbeNacks ProbeStreams RepliesReturned Served ServedAcks
		ServedNacks AliveHeld SuspectConfirmed DeparturesDoubted DeparturesDenied SuspectsAsked
		SuspectsRefused ClaimsVerified ClaimsConfirmed SuspicionsPutOff Reaped GossipRounds
		GossipPackets UserReceived UserSent PushPullsSkipped StreamTests StreamsServed Stalls Absences
		# Input without news.
		StaleAck StaleNack AliveOldIncarnation AliveSelfSame AliveSelfLeft SuspectRepeated
		SuspectUnknown SuspectOldIncarnation SuspectNotAlive DeadUnknown DeadOldIncarnation DeadRepeated
		DeparturesRepeated ClaimsRepeated UnexpectedExchange
		ProbeStreamErrors StreamFailures # shown as failed probes, push/pulls and dials
		PingsOtherNode                   # shown as messages_bad
		AliveConflict                    # shown as name_conflicts`,
	"transport.Stats": `
		Reads PacketsLarge
		PacketsUnsent # shown as packets_unsent`,
}

// counterHolders returns the packages that declare or show counters. The parts of swim and
// membership count in copies of the types of these two packages.
func counterHolders(s sources) []string {
	folders := strings.Fields(`broadcast eventbus membership membership/coordinate
		swim transport`)
	for folder, files := range s.files {
		if includes("agent/... cmd/internal/...", folder) && slices.ContainsFunc(files, mayHaveCounters) {
			folders = append(folders, folder)
		}
	}
	return folders
}

func mayHaveCounters(f *ast.File) bool {
	for n := range ast.Preorder(f) {
		if id, ok := n.(*ast.Ident); ok && (id.Name == "Uint64" || isStatsType(id.Name)) {
			return true
		}
	}
	return false
}

func isStatsType(name string) bool {
	return strings.HasSuffix(name, "Stats") || strings.HasSuffix(name, "Counters")
}

func TestEachCounterIsShownOrListedForTests(t *testing.T) {
	isRead := readCounters(t, readSources(t, moduleRoot))
	for typ, list := range countersForTests {
		for line := range strings.Lines(list) {
			line, _, _ = strings.Cut(line, "#")
			for field := range strings.FieldsSeq(line) {
				name := typ + "." + field
				if read, exists := isRead[name]; read || !exists {
					t.Errorf("%s is shown or does not exist: remove it from countersForTests", name)
				}
				delete(isRead, name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(isRead)) {
		if !isRead[name] {
			t.Errorf("%s is never shown: see \"Add a counter\" in CONTRIBUTING.md", name)
		}
	}
}

// readCounters returns the counters of counterHolders, and whether these packages read them.
func readCounters(t *testing.T, s sources) map[string]bool {
	folders := counterHolders(s)
	var paths []string
	for _, folder := range folders {
		paths = append(paths, "serf/"+folder)
	}
	load := compiled(t, moduleRoot, paths)
	names := make(map[types.Object]string)
	info := &types.Info{Uses: make(map[*ast.Ident]types.Object)}
	var all []*ast.File
	for _, folder := range folders {
		files := slices.DeleteFunc(slices.Clone(s.files[folder]), func(f *ast.File) bool {
			match, err := build.Default.MatchFile(filepath.Split(s.fset.File(f.Pos()).Name()))
			testutil.Require(t, err)
			return !match
		})
		checked, err := (&types.Config{Importer: load}).Check("serf/"+folder, s.fset, files, info)
		testutil.Require(t, err)
		imported, err := load.Import("serf/" + folder) // as other packages see it
		testutil.Require(t, err)
		addCounters(names, checked)
		addCounters(names, imported)
		all = append(all, files...)
	}
	isRead := make(map[string]bool)
	for _, name := range names {
		isRead[name] = false
	}
	for _, f := range all {
		ast.PreorderStack(f, nil, func(n ast.Node, stack []ast.Node) bool {
			if e, ok := n.(*ast.SelectorExpr); ok && names[info.Uses[e.Sel]] != "" && !isWrite(e, stack) {
				isRead[names[info.Uses[e.Sel]]] = true
			}
			return true
		})
	}
	return isRead
}

// addCounters adds the counters of p: the fields of type atomic.Uint64, and those of type uint64 in
// a struct whose name ends in Stats or Counters.
func addCounters(names map[types.Object]string, p *types.Package) {
	for _, name := range p.Scope().Names() {
		typ, isType := p.Scope().Lookup(name).(*types.TypeName)
		if !isType || typ.IsAlias() {
			continue
		}
		fields, isStruct := typ.Type().Underlying().(*types.Struct)
		if !isStruct {
			continue
		}
		for f := range fields.Fields() {
			kind := f.Type().String()
			if kind == "sync/atomic.Uint64" || (kind == "uint64" && isStatsType(name)) {
				names[f] = qualifier(p) + "." + name + "." + f.Name()
			}
		}
	}
}

// isWrite reports whether a use of a counter only changes it. stack has the nodes around e. To take
// the address counts as a write, except in a table of counters by name.
func isWrite(e ast.Expr, stack []ast.Node) bool {
	switch parent := stack[len(stack)-1].(type) {
	case *ast.IncDecStmt:
		return true
	case *ast.AssignStmt:
		return slices.Contains(parent.Lhs, e)
	case *ast.SelectorExpr: // a method of atomic.Uint64
		_, isUnused := stack[len(stack)-3].(*ast.ExprStmt)
		return isUnused
	case *ast.UnaryExpr:
		if row, ok := stack[len(stack)-2].(*ast.KeyValueExpr); ok {
			_, byName := row.Key.(*ast.BasicLit)
			return !byName
		}
		return true
	}
	return false
}
