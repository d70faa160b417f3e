package render

import "testing"

func TestFilterThatMatchesAPartIsLoggedOnce(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"rack": "r|^", "zone": "a|b"}
	defer s.start()()
	s.awaitFile("out", "a b ")
	s.wantLog("whole values", 0)

	s.b.hasAPI.Store(true) // with rack=r1
	s.awaitLog(`-tag "rack": write (r|^) to match whole values, as serf run does; r|^ matches only a part on b`)
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b ")
	s.wantLog("whole values", 1)
}

func TestGlobThatMatchesEverythingIsLogged(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"role": "*a*", "zone": "*b", "rack": ".*"}
	defer s.start()()
	s.awaitFile("out", "b ")
	s.awaitLog(`-tag "role=*a*" selects every member`)
	s.wantLog("selects every member", 1)
}
