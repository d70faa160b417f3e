package main

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// Users of Consul pass the settings for a cloud as a join address, or to a program that asks it.
func TestSecretOfACloudIsNeverShown(t *testing.T) {
	for _, addr := range []string{
		"provider=aws tag_key=a tag_value=b secret_access_key=hunter2",
		"provider=aws secret_access_key=hunter2/hunter2",
		"provider=aws secret_access_key=hunter2/hunter2/hunter2",
		"provider=os auth_url=https://a:5000 password=hunter2",
		"provider=os password=a:hunter2",
		"dns+provider=aws secret_access_key=hunter2",
		"dns+provider=aws secret_access_key=hunter2/hunter2",
		"srv+api_token=hunter2",
		"srv+provider=aws secret_access_key=hunter2",
		"exec:false provider=aws secret_access_key=hunter2",
		"exec:false --api-token hunter2",
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			a := startAgent(program{}, "n1", "-log-level=trace", "-http-addr=127.0.0.1:0", "-retry-join="+addr)
			t.Cleanup(func() {
				a.stop()
				<-a.exited
			})
			m := a.awaitOutput(t, banner)
			a.awaitOutput(t, "Join failed|is ignored")
			var shown strings.Builder
			for _, args := range [][]string{
				{"info"}, {"doctor", "-quick"}, {"join", addr}, {"join", addr, m[1]},
				{"agent", "-validate", "-bind=127.0.0.1", "-join=" + addr},
			} {
				out, errs, _ := runOn(m[2], true, args...)
				shown.WriteString(out + errs)
			}
			response, err := http.Get("http://" + a.awaitOutput(t, `Listening on http://([\d.:]+)`)[1] + "/readyz")
			testutil.Require(t, err)
			defer response.Body.Close()
			_, err = io.Copy(&shown, response.Body)
			testutil.Require(t, err)
			for line := range strings.Lines(shown.String() + a.out.String()) {
				if strings.Contains(line, "hunter2") {
					t.Errorf("%s: %s", addr, line)
				}
			}
		})
	}
}
