package render

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

const apiList = `| {{range service "api"}}{{.Node}} {{.HostPort}}{{end}}`

// addAPI runs the command with the service http until it has written its file. The next start also
// has the service api, which has no server, and the given template.
func (s *site) addAPI(template string) {
	stop := s.start()
	s.awaitFile("out", "a b c ")
	stop()
	s.options.Checks = append(s.options.Checks, "api=none")
	testutil.WriteFile(s.t, s.options.Template, template)
}

func TestNewServiceDoesNotFreezeTheOthers(t *testing.T) {
	for template, want := range map[string]string{
		apiList: "| ",
		`| {{range service "api"}}{{.HostPort}}{{else}}none{{end}}`:             "| none",
		`| {{$all := service "api"}}{{if $all}}{{len $all}}{{else}}none{{end}}`: "| none",
		`| {{range service "api"}}{{.Address}}:80{{else}}none{{end}}`:           "| none",
	} {
		s := newSite(t)
		s.addAPI(nodes + template)
		s.start()
		s.awaitFile("out", "a b c "+want)
		s.awaitStatus(`[WARN] the service "api" has no servers yet`)
		s.a.isDrained.Store(true)
		s.awaitFile("out", "b c "+want)
		s.c.hasAPI.Store(true)
		s.awaitStatus("(api: 1, http: 2)")
	}
}

func TestNewServiceNeedsNoAgent(t *testing.T) {
	s := newSite(t)
	s.addAPI(nodes + apiList)
	s.agent.Close()
	s.a.isSick.Store(true)
	s.start()
	s.awaitFile("out", "b c | ")
}

func TestNewServiceCanFollowAnUpgrade(t *testing.T) {
	s := newSite(t)
	s.addAPI(nodes + apiList)
	stored, err := os.ReadFile(statePath(s.options.Out))
	testutil.Require(t, err)
	earlier := regexp.MustCompile(`,"InFile":\["http"\]`).ReplaceAllString(string(stored), "")
	testutil.Want(t, "the field was removed", len(earlier) < len(stored), true)
	testutil.WriteFile(t, statePath(s.options.Out), earlier)
	s.start()
	s.awaitFile("out", "a b c | ")
}

func TestServiceWithoutServersDoesNotReplaceAnother(t *testing.T) {
	for _, checks := range [][]string{{"api=none"}, {"api=none", "http=none"}} {
		s := newSite(t)
		s.addAPI(apiList)
		s.options.Checks = checks
		s.start()
		s.awaitStatus(`[ERR] cannot update`)
		wantFile(t, s.options.Out, "a b c ")
	}
}

func TestFirstBootWaitsForAllServices(t *testing.T) {
	s := newSite(t)
	s.options.Checks = append(s.options.Checks, "api=none")
	testutil.WriteFile(t, s.options.Template, nodes+apiList)
	testutil.WriteFile(t, s.options.Out, "written by hand")
	for range 2 {
		stop := s.start()
		s.awaitStatus(`has no servers yet: no selected member is alive and has the tag port_api; ` +
			`start a server, or release the first version; if the list is really meant to be empty at times, write service "api" "optional"`)
		stop()
		wantFile(t, s.options.Out, "written by hand")
	}
	s.wantLog("is listed", 0)
	s.start()
	s.c.hasAPI.Store(true)
	s.awaitFile("out", "a b c | c 127.0.0.1:81")
}

func TestStatusShowsTheFilterThatSelectsNoServer(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"zone": "rd"}
	s.start()
	s.awaitStatus(`(members are selected by -tag=zone=rd)`)
}

func TestNewServiceDoesNotReplaceTheLastServers(t *testing.T) {
	const optional = `{{range service "http" "optional"}}{{.Node}} `
	for name, c := range map[string]struct{ template, rest string }{
		"second list": {optional + `{{end}}` + apiList, "| "},
		"fallback":    {optional + `{{else}}` + apiList + `{{end}}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.addAPI(c.template)
			s.a.isDrained.Store(true)
			s.b.isDrained.Store(true)
			s.start()
			s.awaitFile("out", "c "+c.rest)
			s.c.isDrained.Store(true)
			s.awaitStatus("[ERR] cannot update")
			wantFile(t, s.options.Out, "c "+c.rest)
			testutil.Want(t, "the status names an empty list", strings.Contains(s.status.Load().(string), "gets an empty list"), false)
			s.a.isDrained.Store(false)
			s.awaitFile("out", "a "+c.rest)
		})
	}
}

func TestServiceWithoutServersIsAnEmptyList(t *testing.T) {
	const servers = `{{range service "api"}}server {{.HostPort}};{{end}}`
	for name, c := range map[string]struct{ template, want string }{
		"test":        {`{{if service "api"}}20% api;{{end}}{{len (service "api")}}`, "0"},
		"shared pool": {`upstream web { server web; ` + servers + `}`, "upstream web { server web; }"},
		"domain":      {`{{range service "api"}}{{.Node}}.example.com{{end}}`, ""},
		"tag":         {`{{range service "api"}}{{.Tag "zone" ""}}{{end}}`, ""},
		"upstream":    {"upstream api { " + servers + "}", "upstream api {\n  server 224.0.0.0:1; }"},
		"includes": {"upstream api { include a; " + servers + "} upstream old { include b; }",
			"upstream api {\n  server 224.0.0.0:1 down; include a; } upstream old { include b; }"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, awaitList := newListedSite(t)
			s.addAPI(nodes + c.template)
			s.a.isDrained.Store(true)
			s.start()
			s.awaitFile("out", "b c "+c.want)
			s.awaitLog("the template gets an empty list")
			awaitList("api", rpc.RenderedList{Unserved: true})
			s.c.hasAPI.Store(true)
			awaitList("api", rpc.RenderedList{Kept: []string{"c"}})
		})
	}
}

func TestOnlyAnInvalidUpstreamGetsTheStandIn(t *testing.T) {
	// A star marks where the stand-in belongs, and a question mark where it must be down.
	for _, text := range []string{
		"upstream a {*}",
		"upstream a{*\r\n}\r\nupstream b { server b; }\nupstream c\n{* }",
		"upstream a {* least_conn; hash ${host}x; keepalive 8; }",
		"upstream a {* server sorry backup; }",
		"upstream a {* # server old; }\n}",
		"upstream a { server backup; }",
		"upstream a { # none\n server b backup; server c weight=2; }",
		"upstream a { server unix:/run/a#b; }",
		"upstream a {? include servers/*.conf; }",
		"upstream a {? server sorry backup; include keepalive.inc; }",
		"upstream a {* # include keepalive.inc;\n}",
		"upstream a { include keepalive.inc; server b; }",
		"# upstream a {}\nbackend a\nmy_upstream a {}",
		"upstream a {*} server { set $upstream web_${color}; }",
		"log_format upstream '${upstream_addr}'; upstream a {*}",
		"map $upstream $pool { default a; }",
		"upstream a {*} init_by_lua_block { local upstream = {} }",
		"log_format main 'upstream addr={$upstream_addr}'; upstream a=b {*}",
		`log_format upstream '{"addr":"$upstream_addr"}'; upstream "a" {*}`,
		"if ($arg_x = upstream ) { return 404; } upstream a(b) {*}",
	} {
		input := strings.NewReplacer("{*", "{", "{?", "{").Replace(text)
		want := strings.NewReplacer("{*", "{\n  server 224.0.0.0:1;", "{?", "{\n  server 224.0.0.0:1 down;").Replace(text)
		testutil.Want(t, input, string(fillUpstreams([]byte(input), "")), want)
	}
}

func TestServicesLogsAServiceWithoutACheckOnce(t *testing.T) {
	const line = `services omits the service "api" on c; to list it, add -check=api=/PATH`
	for template, want := range map[string]int{allServices: 1, "http: " + nodes: 0} {
		s := newSite(t)
		testutil.WriteFile(t, s.options.Template, template)
		s.c.hasAPI.Store(true)
		s.start()
		s.awaitFile("out", "http: a b c ")
		s.a.isDrained.Store(true)
		s.awaitFile("out", "http: b c ")
		s.wantLog(line, want)
	}
}

func TestOutageGetsNoAdviceToEmptyTheList(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	for _, w := range []*web{&s.a, &s.b, &s.c} {
		w.isDown.Store(true)
	}
	s.awaitLog("has no servers left")
	s.wantLog("optional", 0)
}

const allServices = `{{range services}}{{.Name}}: {{range service .Name}}{{.Node}} {{end}}{{end}}`

func TestServicesWarnsOfANewService(t *testing.T) {
	s := newSite(t)
	s.addAPI(allServices)
	s.start()
	s.awaitFile("out", "http: a b c ")
	s.awaitStatus(`[WARN] the service "api" has no servers yet`)
	s.c.hasAPI.Store(true)
	s.awaitStatus("(api: 1, http: 3)")
}

func TestServicesDoesNotWaitWithoutAFile(t *testing.T) {
	s := newSite(t)
	s.options.Checks = append(s.options.Checks, "api=none")
	testutil.WriteFile(t, s.options.Template, allServices)
	for _, want := range []string{"http: a b c ", "http: b c "} {
		stop := s.start()
		s.awaitFile("out", want)
		s.awaitStatus("services omits it")
		stop()
		s.a.isDrained.Store(true)
	}
}

func TestServicesDropsNoListWithTheStoredServers(t *testing.T) {
	for name, forget := range map[string]func(*site){
		"new tag":  func(s *site) { s.options.Tags = map[string]string{"zone": ".*"} },
		"no state": func(s *site) { testutil.Require(s.t, os.Remove(statePath(s.options.Out))) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, awaitReport := newWatchedSite(t)
			s.options.Checks = append(s.options.Checks, "api=none")
			testutil.WriteFile(t, s.options.Template, allServices)
			s.c.hasAPI.Store(true)
			stop := s.start()
			s.awaitFile("out", "api: c http: a b c ")
			stop()
			s.c.hasAPI.Store(false)
			forget(s)
			for range 2 {
				stop = s.start()
				s.awaitStatus("[ERR] cannot update")
				awaitReport(`"api" has no servers yet`)
				stop()
				wantFile(t, s.options.Out, "api: c http: a b c ")
			}
			s.options.Checks = s.options.Checks[:1] // as the error advises
			s.start()
			s.awaitFile("out", "http: a b c ")
		})
	}
}
