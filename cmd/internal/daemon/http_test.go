package daemon

import (
	"reflect"
	"testing"
	"time"

	"serf/cmd/internal/daemon/handler"
	"serf/sim/testutil"
)

func TestHTTPGetsEachFieldOfAHandlersStatus(t *testing.T) {
	status := handler.Status{
		Filters: "user", Runs: 3, Failed: 2, FailedInRow: 1, LastError: "exit status 1",
		LastFailure: time.Unix(1, 0), RunningSince: time.Unix(2, 0), Queued: 4,
	}
	for field, got := range reflect.ValueOf(handlerStatuses([]handler.Status{status})[0]).Fields() {
		testutil.Want(t, field.Name+" is set", got.IsZero(), false)
		testutil.WantEqual(t, field.Name, got.Interface(), reflect.ValueOf(status).FieldByName(field.Name).Interface())
	}
}
