package playbook

import (
	"testing"

	"serf/sim/testutil"
)

func TestMain(m *testing.M) {
	testutil.ClearSerfEnvironment()
	m.Run()
}
