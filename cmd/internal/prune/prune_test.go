package prune

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// site stands in for the agent, the servers and the provider.
type site struct {
	members  []wire.Member
	unlisted []string                      // departed servers of http that only the others remember
	private  []string                      // of other agents
	refusals map[string]wire.ReleaseStatus // by member; other alive servers give their status
	running  string                        // the service with a release in progress
	hosts    string
	role     string // of -tag

	membersErr, overviewErr, hostsErr error

	duringProgram func()
	duringListing func()
	asked         []string // services
}

// newSite has the services http and api, which are released. The host web3 and the worker w2 are
// gone, and web30 is cut off.
func newSite() *site {
	s := &site{hosts: "lb\nweb1\nweb2\nweb30\napi1\nw1\n"}
	s.set("lb", "alive", "role=lb lists_http=file")
	s.set("api1", "alive", "role=api port_api=80 release_api=v1")
	s.set("w1", "alive", "role=worker")
	s.set("w2", "left", "role=worker")
	s.set("web1", "alive", webTags)
	s.set("web2", "alive", webTags)
	s.set("web3", "failed", webTags)
	s.set("web30", "failed", webTags)
	return s
}

const webTags = "role=web port_http=80 release_http=v1"

func (s *site) set(name, status, tags string) {
	s.remove(name)
	s.members = append(s.members, wire.Member{Name: name, Status: status, Tags: testutil.Tags(tags)})
}

func (s *site) remove(names ...string) {
	s.members = slices.DeleteFunc(s.members, func(m wire.Member) bool { return slices.Contains(names, m.Name) })
}

func (s *site) removeVersions() {
	for _, m := range s.members {
		delete(m.Tags, "release_http")
		delete(m.Tags, "release_api")
	}
}

func (s *site) refuse(state wire.Outcome, detail string, names ...string) {
	s.refusals = make(map[string]wire.ReleaseStatus)
	for _, name := range names {
		s.refusals[name] = wire.ReleaseStatus{State: string(state), Error: detail}
	}
}

// lackReleases makes servers reply that they have no handler or no release_file.
func (s *site) lackReleases(names ...string) {
	s.refusals = make(map[string]wire.ReleaseStatus)
	for _, name := range names {
		s.refusals[name] = wire.ReleaseStatus{State: string(wire.Unsupported), NoReleases: true}
	}
}

func (s *site) overview(_ context.Context, service string, members []wire.Member) (o releasecmd.Overview, _ error) {
	s.asked = append(s.asked, service)
	for _, m := range members {
		if servicetag.Tags(m.Tags).IsServer(service) {
			state := cmp.Or(map[string]string{"alive": "serving", "failed": "unreachable"}[m.Status], "left")
			server := cmp.Or(s.refusals[m.Name], wire.ReleaseStatus{State: state})
			server.Member, server.Service = m.Name, service
			o.Servers = append(o.Servers, server)
		}
	}
	if service == "http" {
		for _, name := range s.unlisted {
			o.Servers = append(o.Servers, wire.ReleaseStatus{Member: name, State: "unreachable"})
		}
	}
	if service == s.running {
		o.Running = &releasecmd.RunningRelease{Version: "v2"}
	}
	return o, s.overviewErr
}

func (s *site) gone(ctx context.Context) ([]string, error) {
	return Search{
		Program: "list-hosts",
		Members: func(context.Context) ([]wire.Member, error) { return slices.Clone(s.members), s.membersErr },
		Elsewhere: func(context.Context) ([]string, error) {
			if s.duringListing != nil {
				s.duringListing()
			}
			return s.private, nil
		},
		Overview: s.overview,
		Selects:  func(tags map[string]string) bool { return s.role == "" || tags["role"] == s.role },
		ListHosts: func(context.Context) ([]byte, error) {
			if s.duringProgram != nil {
				s.duringProgram()
			}
			return []byte(s.hosts), s.hostsErr
		},
	}.Gone(ctx)
}

func TestOnlyHostsThatAreGoneArePruned(t *testing.T) {
	const (
		release = "a release is in progress"
		silent  = "web2 did not report whether a release of http is in progress"
		noReply = "no reply: HashiCorp Serf or an embedded member"
	)
	broken, both := errors.New("broken"), []string{"w2", "web3"}
	for name, tt := range map[string]struct {
		before, during func(s *site) // the run of the program
		want           []string
		failure        string
	}{
		"hosts of two roles are gone": {want: both},
		"nothing to prune":            {before: func(s *site) { s.remove("web3", "w2") }},
		"member is leaving":           {before: func(s *site) { s.set("web3", "leaving", webTags) }, want: []string{"w2"}},
		"agent has restarted":         {before: func(s *site) { s.remove("web3", "web30"); s.unlisted = []string{"web3", "web30"} }, want: both},
		"workers are private":         {before: func(s *site) { s.remove("w1", "w2"); s.private = []string{"w1", "w2"} }, want: both},
		"last worker is gone": {before: func(s *site) {
			s.set("w1", "left", "port_jobs=0")
			s.remove("w2")
			s.hosts = "lb web1 web2 web3 web30 api1"
		}, want: []string{"w1"}},

		"tag":                       {before: func(s *site) { s.role, s.hosts = "worker", "w1" }, want: []string{"w2"}},
		"tag and other servers":     {before: func(s *site) { s.role = "web"; s.set("old", "failed", "port_http=80") }, want: []string{"old", "web3"}},
		"tag and an omitted server": {before: func(s *site) { s.role = "web"; s.set("old", "alive", "port_http=80") }, failure: "omits alive members: old;"},
		"tag and unreleased service": {before: func(s *site) {
			s.role = "worker"
			s.set("w2", "left", "role=worker port_ssh=22")
			s.set("db", "failed", "port_ssh=22")
		}, want: []string{"w2"}},
		"tag without alive member": {before: func(s *site) { s.role, s.hosts = "worker", ""; s.remove("w1") }, failure: "no alive member matches -tag"},

		"members unknown":       {before: func(s *site) { s.membersErr = broken }, failure: "broken"},
		"members unknown later": {during: func(s *site) { s.membersErr = broken }, failure: "broken"},
		"releases unknown":      {before: func(s *site) { s.overviewErr = broken }, failure: "query the servers of api: broken"},

		"provider fails halfway":        {before: func(s *site) { s.hostsErr = broken }, failure: "broken"},
		"provider fails on a good site": {before: func(s *site) { s.remove("web3", "web30", "w2"); s.hostsErr = broken }, failure: "broken"},
		"empty list":                    {before: func(s *site) { s.hosts = "" }, failure: "list-hosts omits alive members: api1, lb, w1, web1, web2;"},
		"partial list":                  {before: func(s *site) { s.hosts = "lb api1 w1 web1" }, failure: "omits alive members: web2;"},
		"list lacks another role":       {before: func(s *site) { s.hosts = "lb w1 web1 web2" }, failure: "omits alive members: api1;"},

		"host starts":             {during: func(s *site) { s.set("web4", "alive", webTags) }, want: both},
		"host starts and fails":   {during: func(s *site) { s.set("web4", "failed", webTags) }, want: both},
		"new host takes the name": {during: func(s *site) { s.set("web3", "alive", webTags) }, want: []string{"w2"}},
		"another job has pruned":  {during: func(s *site) { s.remove("web3") }, want: []string{"w2"}},

		"release":                   {before: func(s *site) { s.running = "http" }, failure: release},
		"release of second service": {before: func(s *site) { s.running = "api" }, failure: release},
		"release begins":            {during: func(s *site) { s.running = "api" }, failure: release},
		"release ends":              {before: func(s *site) { s.running = "api" }, during: func(s *site) { s.running = "" }, failure: release},
		"first release":             {before: func(s *site) { s.removeVersions(); s.running = "http" }, failure: release},
		"release awaits a balancer": {before: func(s *site) { s.role, s.running = "lb", "http"; s.set("lb2", "failed", "role=lb") }, failure: release},

		"silent server":          {before: func(s *site) { s.refuse(wire.Unreachable, "timeout", "web2") }, failure: silent + " (timeout)"},
		"server falls silent":    {during: func(s *site) { s.refuse(wire.Unreachable, "timeout", "web2") }, failure: silent},
		"server closes streams":  {before: func(s *site) { s.refuse(wire.Unsupported, noReply, "web2") }, failure: silent},
		"unexpected reply":       {before: func(s *site) { s.refuse(wire.Unsupported, "unexpected reply", "web2") }, failure: silent},
		"server has no handler":  {before: func(s *site) { s.lackReleases("web2") }, want: both},
		"no releases":            {before: func(s *site) { s.removeVersions(); s.lackReleases("web1", "web2") }, want: both},
		"no releases, HashiCorp": {before: func(s *site) { s.removeVersions(); s.refuse(wire.Unsupported, noReply, "web1", "web2") }, want: both},
		"no version, closes":     {before: func(s *site) { s.removeVersions(); s.refuse(wire.Unsupported, noReply, "web2") }, want: both},
		"cache of another program": {before: func(s *site) {
			s.set("w1", "alive", "port_memcached=11211")
			s.refuse(wire.Unsupported, "any text", "w1")
		}, want: both},
		"first release, one closes": {before: func(s *site) { s.removeVersions(); s.running = "http"; s.refuse(wire.Unsupported, noReply, "web2") }, failure: release},
		"no version, silent":        {before: func(s *site) { s.removeVersions(); s.refuse(wire.Unreachable, "timeout", "web2") }, failure: silent},
		"all servers are gone":      {before: func(s *site) { s.set("api2", "left", "port_api=80 release_api=v1"); s.remove("api1") }, want: both, failure: "no server of api is alive; if api2 is gone"},
		"all servers are stopped":   {before: func(s *site) { s.set("api1", "left", "port_api=80 release_api=v1") }, want: both},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite()
			if tt.before != nil {
				tt.before(s)
			}
			if tt.during != nil {
				s.duringProgram = func() { tt.during(s) }
			}
			gone, err := s.gone(t.Context())
			testutil.WantList(t, "gone", gone, tt.want...)
			if (err != nil) != (tt.failure != "") || (err != nil && !strings.Contains(err.Error(), tt.failure)) {
				t.Errorf("got the error %v, want %q", err, tt.failure)
			}
		})
	}
}

func TestUnreleasedServicesAreAskedOnlyBeforeAPrune(t *testing.T) {
	s := newSite()
	s.set("w1", "alive", "port_ssh=22")
	s.remove("web3", "w2")
	_, err := s.gone(t.Context())
	testutil.Require(t, err)
	testutil.WantList(t, "asked", s.asked, "api", "http")
}

func TestMemberMayReturnWhileOtherAgentsAreAsked(t *testing.T) {
	s := newSite()
	s.duringListing = func() { s.set("web3", "alive", webTags) }
	gone, err := s.gone(t.Context())
	testutil.Want(t, "the list of hosts is rejected", err != nil, true)
	testutil.WantList(t, "pruned members", gone)
}

// A silent member delays each listing by the timeout of a query, and cron allows less than a minute.
func TestOtherAgentsAreAskedOnlyOnce(t *testing.T) {
	s := newSite()
	s.private = []string{"web3"}
	s.duringProgram = func() {
		s.set("web3", "alive", webTags)
		s.duringListing = func() { t.Error("the other agents were asked again") }
	}
	gone, err := s.gone(t.Context())
	testutil.Require(t, err)
	testutil.WantList(t, "pruned members", gone, "w2")
}
