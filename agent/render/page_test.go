package render

import (
	"os"
	"regexp"
	"strings"
	"testing"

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
		apiList: "| no-server-yet 127.0.0.1:1",
		`| {{range service "api"}}{{.HostPort}}{{else}}none{{end}}`:             "| none",
		`| {{$all := service "api"}}{{if $all}}{{len $all}}{{else}}none{{end}}`: "| none",
		`| {{range service "api"}}{{.Address}}:80{{else}}none{{end}}`:           "| none",
	} {
		s := newSite(t)
		s.addAPI(nodes + template)
		s.start()
		s.awaitFile("out", "a b c "+want)
		s.awaitStatus(`[WARN] the service "api" has no server yet`)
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
	s.awaitFile("out", "b c | no-server-yet 127.0.0.1:1")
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
	s.awaitFile("out", "a b c | no-server-yet 127.0.0.1:1")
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
		s.awaitStatus(`has no server yet: no selected member is alive with the tag port_api; if the list may be empty, write service "api" "optional"`)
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
		"second list": {optional + `{{end}}` + apiList, "| no-server-yet 127.0.0.1:1"},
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
			testutil.Want(t, "the status claims that lists are current", strings.Contains(s.status.Load().(string), "kept current"), false)
			s.a.isDrained.Store(false)
			s.awaitFile("out", "a "+c.rest)
		})
	}
}

// The stand-in would be another service of this host, and nginx cannot start with an empty list.
func TestNewServiceWithAPortOfTheTemplateWaits(t *testing.T) {
	const hostPorts = `{{range service "http"}}{{.HostPort}} {{end}}`
	for name, template := range map[string]string{
		"no ports": nodes + `{{range service "api"}}{{.Address}}:8080{{end}}`,
		"mixed":    hostPorts + `{{range service "api"}}{{.Address}}:8080{{end}}`,
		"variable": hostPorts + `{{$api := service "api"}}{{range $s := $api}}{{$s.Address}}{{end}}`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.addAPI(template)
			s.start()
			s.awaitStatus("has no server yet")
			wantFile(t, s.options.Out, "a b c ")
			s.awaitStatus("use its .Port")
			s.c.hasAPI.Store(true)
			s.awaitStatus("(api: 1, http: 3)")
		})
	}
}
