package render

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestHungCallDoesNotPreventTheExit(t *testing.T) {
	template := filepath.Join(t.TempDir(), "template")
	testutil.WriteFile(t, template, nodes)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		readHungTokenFile := func(context.Context) (*rpc.Client, error) {
			<-t.Context().Done()
			return nil, rpc.ErrClosed
		}
		began := time.Now()
		err := Run(ctx, Options{Template: template, Checks: []string{"http=tcp"}, Connect: readHungTokenFile, Stderr: new(strings.Builder)})
		wantError(t, err, "cannot stop")
		testutil.Want(t, "time until the exit", time.Since(began), time.Minute+stopTimeout)
	})
}
