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
		apiList: "| 224.0.0.0 224.0.0.0:1",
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
	s.awaitFile("out", "b c | 224.0.0.0 224.0.0.0:1")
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
	s.awaitFile("out", "a b c | 224.0.0.0 224.0.0.0:1")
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
		"second list": {optional + `{{end}}` + apiList, "| 224.0.0.0 224.0.0.0:1"},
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
			testutil.Want(t, "the status names a stand-in", strings.Contains(s.status.Load().(string), "gets the stand-in"), false)
			s.a.isDrained.Store(false)
			s.awaitFile("out", "a "+c.rest)
		})
	}
}

func TestStandInWorksWithAnyPort(t *testing.T) {
	for name, c := range map[string]struct{ template, want string }{
		"fixed port": {`{{range service "api"}}{{.Address}}:80{{end}}`, "224.0.0.0:80"},
		"helper":     {`{{define "s"}}{{.Address}}:80{{end}}{{range service "api"}}{{template "s" .}} {{.Port}}{{end}}`, "224.0.0.0:80 1"},
		"name":       {`{{range service "api"}}{{.Node}}:{{.Port}}{{end}}`, "224.0.0.0:1"},
		"ID":         {`{{range service "api"}}{{.ID}} {{.}} {{.Number "weight" 2}}{{end}}`, "api-no-server-yet 224.0.0.0:1 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.addAPI(nodes + c.template)
			s.a.isDrained.Store(true)
			s.start()
			s.awaitFile("out", "b c "+c.want)
			s.awaitLog("the template gets the stand-in 224.0.0.0")
			s.wantLog("kept current", 0) // the write or the reload may fail
		})
	}
}

// nginx rejects an unknown host, an empty upstream, and one that has only backups.
func TestTemplateThatMayBreakWithTheStandInWaits(t *testing.T) {
	for name, line := range map[string]string{
		"domain":       `{{.Node}}.example.com:80; # {{.Address}}`,
		"second use":   `{{.Node}}.example.com:80; {{.HostPort}};`,
		"changed name": `{{.Node | replaceAll "." "-"}}:80; # {{.Address}}`,
		"filter":       `{{if eq .Node "c"}}{{.HostPort}}{{end}}`,
		"tag":          `{{.HostPort}}{{if ne (.Tag "zone" "") "c"}} backup{{end}}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.addAPI(nodes + `{{range service "api"}}` + line + `{{end}}`)
			s.start()
			s.awaitStatus("[ERR] cannot update")
			s.awaitStatus("the stand-in 224.0.0.0 does not fit")
			wantFile(t, s.options.Out, "a b c ")
			s.c.hasAPI.Store(true)
			s.awaitStatus("(api: 1, http: 3)")
		})
	}
}

func TestOutageGetsNoAdviceToEmptyTheList(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	for _, w := range []*web{&s.a, &s.b, &s.c} {
		w.isDown.Store(true)
	}
	s.awaitLog("has no server left")
	s.wantLog("optional", 0)
}

const allServices = `{{range services}}{{.Name}}: {{range service .Name}}{{.Node}} {{end}}{{end}}`

func TestServicesWarnsOfANewService(t *testing.T) {
	s := newSite(t)
	s.addAPI(allServices)
	s.start()
	s.awaitFile("out", "http: a b c ")
	s.awaitStatus(`[WARN] the service "api" has no server yet`)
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
				awaitReport(`"api" has no server yet`)
				stop()
				wantFile(t, s.options.Out, "api: c http: a b c ")
			}
			s.options.Checks = s.options.Checks[:1] // as the error advises
			s.start()
			s.awaitFile("out", "http: a b c ")
		})
	}
}
