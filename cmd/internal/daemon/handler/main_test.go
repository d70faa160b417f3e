package handler

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"serf/sim/testutil"
)

// orphanTestVariable makes the test program run orphanTest instead of the tests, because it needs a
// separate process.
const orphanTestVariable = "HANDLER_TEST_INHERITS"

var orphanTest = func() error { return errors.New("not on this system") }

func TestMain(m *testing.M) {
	if os.Getenv(orphanTestVariable) != "" {
		if err := orphanTest(); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		return
	}
	testutil.ClearSerfEnvironment()
	goleak.VerifyTestMain(m)
}
