package lint

import (
	"go/ast"
	"go/types"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// withoutRemembered has, by reason, the files and folders that may read a member list without the
// remembered members. Code that judges departed members must use View.Known or Client.Known.
// Otherwise its answer changes when the agent restarts.
var withoutRemembered = map[string]string{
	"they implement the lists, or test them": `
		membership agent/agent.go agent/internal/views agent/rpc/backend.go agent/rpc/memberlist.go
		agent/agenttest cmd/internal/run/runtest`,
	"they have the list of Client.Known in a field of that name": `cmd/internal/render`,
	"users of HashiCorp Serf count these members": `
		agent/compat agent/dns cmd/serf/members.go cmd/internal/daemon/status.go`,
	"they concern only failures of this run": `agent/internal/health agent/rpc/failures.go`,
	"the command names the load balancers, and a catch-up must not wait for hosts that boot": `
		cmd/internal/run/releasemember`,
	"they look for members that are present, or for their addresses": `
		agent/keyswitch.go agent/lockout.go agent/publish.go agent/stats.go agent/rpc/rtts.go
		agent/internal/advertise agent/internal/app agent/internal/joiner agent/internal/keystore
		agent/internal/link agent/shared/values
		agent/doctor/collect.go agent/doctor/state.go agent/doctor/state_balancers.go
		cmd/internal/daemon/discover cmd/internal/daemon/doctorrestart.go
		cmd/internal/daemon/doctorstate.go cmd/internal/daemon/join.go
		cmd/serf/keywarnings.go cmd/serf/leave.go cmd/serf/queryfilter.go cmd/serf/reachability.go
		cmd/serf/rtt.go cmd/serf/runselect.go cmd/serf/unmatched.go`,
}

// memberLists matches the expressions that have no remembered members.
var memberLists = regexp.MustCompile(
	`(?i:view|\.View\(\)|\.RatedView\(\)|\.Latest\(\))\.Members$|(\ba|[aA]gent|[bB]ackend|[cC]lient)\.Members(Filtered|Strict)?$`)

func TestOnlyListedCodeIgnoresRememberedMembers(t *testing.T) {
	allowed := strings.Fields(strings.Join(slices.Collect(maps.Values(withoutRemembered)), " "))
	unused := slices.Clone(allowed)
	s := readSources(t, moduleRoot)
	for folder, files := range s.files {
		if !includes("agent/... cmd/internal/... cmd/serf membership", folder) {
			continue
		}
		for _, f := range files {
			path := folder + "/" + filepath.Base(s.fset.File(f.Pos()).Name())
			covers := func(entry string) bool { return strings.HasPrefix(path+"/", entry+"/") }
			for n := range ast.Preorder(f) {
				use, ok := n.(*ast.SelectorExpr)
				if !ok || !memberLists.MatchString(types.ExprString(use)) {
					continue
				}
				unused = slices.DeleteFunc(unused, covers)
				if !slices.ContainsFunc(allowed, covers) {
					t.Errorf("%s: %s lacks the remembered members: use Known, or add the file to withoutRemembered",
						path, types.ExprString(use))
				}
			}
		}
	}
	for _, entry := range unused {
		t.Errorf("%s no longer reads such a list: remove it from withoutRemembered", entry)
	}
}
