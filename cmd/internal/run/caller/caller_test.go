package caller_test

import (
	"context"
	"testing"
	"testing/synctest"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// An unsupported server blocks a release, but one that shuts down during the question must not.
func TestClosedStreamOfADepartedServerIsNotUnsupported(t *testing.T) {
	for isGone, want := range map[bool]release.Outcome{false: release.Unsupported, true: release.Unreachable} {
		synctest.Test(t, func(t *testing.T) {
			relay := func(context.Context, string, []byte) ([]byte, error) {
				return wire.Encode(wire.Relayed{Error: "EOF", Closed: true, Gone: isGone}), nil
			}
			got, _ := caller.New(relay, func() {}, 1).AskServer(t.Context(), wire.NewQuestion("http", release.Question{Server: "n1"}))
			testutil.Want(t, "outcome", got.Refusal.Outcome, want)
		})
	}
}
